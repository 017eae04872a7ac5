package text

import "testing"

func TestText(t *testing.T) {
	for _, tt := range []struct{ why, got, want string }{
		{"ordinary text stays", Line("h3 is über 100 ms, 東京"), "h3 is über 100 ms, 東京"},
		{"nothing acts on a terminal", Line("a\x1b[2Jb\nc\u202ed\xffe\u0085f"), "a [2Jb c d e f"},
		{"lines and tabs stay", Lines("a\tb\r\nc\x1b"), "a\tb \nc "},
		{"JSON keeps its values", JSON("{\"a\":\"\u202e\u00a0\U000e0001é\"}\n"), "{\"a\":\"\\u202e\\u00a0\\udb40\\udc01é\"}\n"},
		{"UTF-8 stays", string(UTF8([]byte("ü"))), "ü"},
		{"a byte order mark", string(UTF8([]byte("\xef\xbb\xbfü"))), "ü"},
		{"UTF-16 as Windows saves it", string(UTF8([]byte("\xff\xfea\x00\xfc\x00"))), "aü"},
		{"UTF-16 the other way round, cut off", string(UTF8([]byte("\xfe\xff\x00a\x00"))), "a\uFFFD"},
		{"nothing but a mark", string(UTF8([]byte("\xff\xfe"))), ""},
		{"short enough", Cut("über", 5), "über"},
		{"whole characters", Cut("über", 1), ""},
		{"a character at the end of the bound", Cut("aüb", 3), "aü"},
		{"what is missing is marked", Clip("abcdef", 3), "abc…"},
		{"nothing is missing", Clip("abc", 3), "abc"},
		{"bytes that are no UTF-8", Cut("\xbf\xbf\xbf", 1), ""},
	} {
		if tt.got != tt.want {
			t.Errorf("%s: %q, want %q", tt.why, tt.got, tt.want)
		}
	}
}
