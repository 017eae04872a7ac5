package additions

import "cmp"

// Tokens are the tokens with which K3s could start.
type Tokens struct {
	// Owner is from the owner's settings, and Present from Suffrage's addition.
	Owner, Present Token
	// Own is K3s's own copy in OwnFile. K3s rewrites that at each start, and when it rotates the token on this host.
	Own     Token
	OwnFile string
	// Tried says that all were tried on the datastore.
	Tried bool
}

// Token is one of K3s's server tokens.
type Token struct {
	// Password is its secret part, or "" if there is no token.
	Password string
	// Opens says that it opens this host's datastore.
	Opens bool
}

// NoToken is Record.Token on a host whose owner had set no token.
var NoToken = digest("")

// addToken names a token file, unless the owner's token will do. K3s prefers token-file to token, wherever they are set.
func (c *computation) addToken() {
	if c.Role == Undecided {
		c.keepUndecided("token-file")
		return
	}
	c.out.Record.Token, c.out.Record.Rejected = "", ""
	t := cmp.Or(c.Tokens, &Tokens{})
	isGap := c.Owner.Last("token").Text+c.Owner.Last("token-file").Text == ""
	isChanged := c.Tokens != nil && c.Record.Token != "" && c.Record.Token != digest(t.Owner.Password)
	isRejected := isChanged && !isGap && (t.Tried || c.Record.Rejected == digest(t.Owner.Password))
	file, used := c.chooseTokenFile(t)
	if file == "" || !c.overridesToken(t, used, isGap, isChanged && !isRejected) {
		if opens := t.Owner.Opens || isGap && t.Own.Opens; t.Tried && !opens {
			c.report(TokenWrong)
		}
		return
	}
	switch {
	case t.Tried && !used.Opens:
		c.report(TokenWrong)
	case isRejected:
		c.out.Record.Rejected = digest(t.Owner.Password)
		c.report(TokenIgnored)
	}
	if c.out.Record.Token = c.Record.Token; c.Record.Token == "" && c.Tokens != nil {
		c.out.Record.Token = digest(t.Owner.Password)
	}
	reason := "the token that you have set is not the servers' token"
	if isGap {
		reason = "you have set no token, and K3s needs one to join the cluster"
	}
	c.add(c.chooseTokenPlace(isGap || isChanged), "token-file", reason, file)
}

// chooseTokenFile prefers K3s's own copy to a carried token, because only that follows a rotation.
func (c *computation) chooseTokenFile(t *Tokens) (string, Token) {
	_, present := c.Present.Find("token-file")
	isAsGood := t.Present.Password == "" || c.Role == Voter && t.Own.Password == t.Present.Password
	if t.Own.Opens || t.Own.Password != "" && isAsGood {
		return t.OwnFile, t.Own
	}
	return present, t.Present
}

// overridesToken reports whether K3s needs Suffrage's token.
func (c *computation) overridesToken(t *Tokens, ours Token, isGap, isUntried bool) bool {
	present, file := c.Present.Find("token-file")
	source := c.Owner.Last("token-file").Source
	switch {
	case source == CommandLine, source == LateFile && present.Place != Carried:
		return false
	case isGap && c.Request.Leave: // K3s reads its own copy, and ours would override a token that the owner sets later
		return false
	case isGap:
		return file != "" || c.Role != Voter || c.ReadsEnvironment
	case file == "", c.Role == Agent:
		return false
	case c.Tokens == nil:
		return true
	case t.Owner.Opens, t.Owner.Password == ours.Password, ours.Password == "":
		return false
	}
	return c.Role == Voter || !isUntried // without a datastore only K3s can try the token
}

// chooseTokenPlace uses the environment if that is enough. A reset in a shell then takes the token from its own flag,
// from the owner's files, or from K3s's own copy. trustsFiles says that the owner's files have no token for K3s's agent.
func (c *computation) chooseTokenPlace(trustsFiles bool) Place {
	present, _ := c.Present.Find("token-file")
	source := c.Owner.Last("token").Source
	misleadsShell := (source == File || source == LateFile) && !trustsFiles
	switch {
	case c.Role == Agent, c.ReadsEnvironment && c.Owner.Last("token-file").Source == Variable && !misleadsShell:
		return Environment
	case present.Place == Carried, c.Request.Leave: // a server always keeps that file
		return Carried
	}
	return DropIn
}
