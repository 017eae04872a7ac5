package secret

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
)

// minPart is the length from which a part of a URL is hidden. Shorter ones, such as "api" or "yes", are in any text.
const minPart = 6

// Redact hides every secret in a text. Libraries take URLs apart, so it also hides their parts.
func (s Secrets) Redact(text string) string {
	parts := []string{s.S3AccessKey.Reveal(), s.S3SecretKey.Reveal(), s.S3SessionToken.Reveal()}
	if proxy := s.S3Proxy.Reveal(); proxy != NoProxy {
		parts = append(parts, partsOf(proxy)...)
	}
	for _, u := range append([]Value{s.HeartbeatURL}, s.Notify...) {
		parts = append(parts, partsOf(u.Reveal())...)
	}
	for _, part := range parts {
		parts = append(parts, url.QueryEscape(part), url.PathEscape(part))
	}
	slices.SortFunc(parts, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	var pairs []string
	for _, part := range parts {
		if part != "" {
			pairs = append(pairs, part, hidden)
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// partsOf returns a URL and what may be a token in it. Some services put theirs in the place of the host.
func partsOf(raw string) []string {
	var parts []string
	var password string // of any length
	if u, err := url.Parse(raw); err == nil {
		password, _ = u.User.Password()
		parts = append(strings.Split(u.Path, "/"), u.User.Username(), u.Hostname())
		for _, values := range u.Query() {
			parts = append(parts, values...)
		}
	} else {
		parts = strings.FieldsFunc(raw, func(r rune) bool { return strings.ContainsRune(":/@?&=", r) })
	}
	return append(slices.DeleteFunc(parts, func(part string) bool { return len(part) < minPart }), raw, password)
}
