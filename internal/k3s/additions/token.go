package additions

// Tokens are the tokens with which K3s could start.
type Tokens struct {
	// Owner is from the owner's settings, and Present from Suffrage's addition.
	Owner, Present Token
	// Own is K3s's own copy in OwnFile. K3s rewrites that at each start, and when it rotates the token on this host.
	Own     Token
	OwnFile string
	// Tried says that all were tried on the datastore.
	Tried bool
	// MayBeBehind says that they were tried on a stopped etcd, which may have missed a rotation.
	MayBeBehind bool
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

// tokenChoice is what decides between the owner's token and Suffrage's.
type tokenChoice struct {
	// Tokens is zero unless wereRead.
	Tokens
	wereRead bool
	// ours is the token that Suffrage would give K3s, and file has it. file is empty if there is none.
	ours Token
	file string
	// isGap: the owner has set no token.
	isGap bool
	// isChanged: the owner's token is not the one in the Record.
	isChanged bool
	// wasTried: the owner's token was tried on a running etcd, now or in an earlier run.
	wasTried bool
}

// addToken names a token file, unless the owner's token will do. K3s prefers token-file to token, wherever they are set.
func (c *computation) addToken() {
	if c.Role == Undecided {
		c.keepUndecided("token-file")
		return
	}

	t := c.weighTokens()
	overrides := c.overridesToken(t)
	c.recordToken(t, overrides)

	if overrides {
		c.useOurToken(t)
		return
	}

	// Without any token K3s reads its own copy.
	opens := t.Owner.Opens || t.isGap && t.Own.Opens
	if t.Tried && !opens {
		c.report(TokenWrong)
	}
}

func (c *computation) weighTokens() (t tokenChoice) {
	if c.Tokens != nil {
		t.Tokens, t.wereRead = *c.Tokens, true
	}

	owners := digest(t.Owner.Password)
	t.isGap = c.Owner.lacksToken()
	t.isChanged = t.wereRead && c.Record.Token != "" && c.Record.Token != owners
	t.wasTried = t.Tried && !t.MayBeBehind || c.Record.Rejected == owners
	t.file, t.ours = c.chooseTokenFile(t.Tokens)
	return t
}

func (s Settings) lacksToken() bool {
	return s.Last("token").Text == "" && s.Last("token-file").Text == ""
}

// chooseTokenFile prefers K3s's own copy to a carried token, because only that follows a rotation.
func (c *computation) chooseTokenFile(t Tokens) (string, Token) {
	if t.Own.Opens {
		return t.OwnFile, t.Own
	}

	matchesPresent := c.Role == Voter && t.Own.Password == t.Present.Password
	losesNothing := t.Present.Password == "" || matchesPresent
	if t.Own.Password != "" && losesNothing {
		return t.OwnFile, t.Own
	}

	_, present := c.Present.Find("token-file")
	return present, t.Present
}

// overridesToken reports whether K3s needs Suffrage's token.
func (c *computation) overridesToken(t tokenChoice) bool {
	present, presentFile := c.Present.Find("token-file")
	isOverriding := presentFile != ""

	// K3s would not get ours.
	source := c.Owner.Last("token-file").Source
	isOutranked := source == CommandLine || source == LateFile && present.Place != Carried
	if t.file == "" || isOutranked {
		return false
	}

	if t.isGap {
		return c.fillsTokenGap(isOverriding)
	}

	// An agent needs no token of a server.
	if c.Role == Agent {
		return false
	}

	// A playbook may have written the agents' token back to a host that Suffrage has made a server.
	if !isOverriding {
		return c.wasMadeServer() && t.ours.Opens && !t.Owner.Opens
	}

	// Nothing speaks against the present choice.
	if !t.wereRead {
		return true
	}

	oursIsNoBetter := t.ours.Password == "" || t.ours.Password == t.Owner.Password
	if t.Owner.Opens || oursIsNoBetter {
		return false
	}

	// Without a datastore only K3s can try a new token.
	isUntried := t.isChanged && !t.wasTried
	return c.Role == Voter || !isUntried
}

// leavesWithoutToken reports whether a server that leaves has no token afterwards. K3s reads its own copy, and ours would
// override a token that the owner sets later.
//
// Such a host must not have a server. K3s refuses to start a removed member only without one, and would otherwise
// found a cluster. So a host that Suffrage has made a server keeps a token if the owner names a server.
func (c *computation) leavesWithoutToken() bool {
	_, clusterInit := c.Present.Find("cluster-init")
	joinsOwnersServer := clusterInit != "" && c.Owner.Last("server").Text != ""
	return c.Request.Leave && c.Owner.lacksToken() && !c.Request.JoinsAgain && !joinsOwnersServer
}

// fillsTokenGap reports whether Suffrage names a token although the owner has set none.
func (c *computation) fillsTokenGap(isOverriding bool) bool {
	if c.Request.Leave {
		return !c.leavesWithoutToken()
	}

	// A voter starts without one, so it gets none in a file that it did not need before.
	return isOverriding || c.Role != Voter || c.ReadsEnvironment
}

// wasMadeServer reports whether this host is a server by an order or a restore of Suffrage.
func (c *computation) wasMadeServer() bool {
	_, clusterInit := c.out.Additions.Find("cluster-init")
	return clusterInit != ""
}

// recordToken notes the owner's token when an override begins. A host that Suffrage has made a server keeps that note
// after the override, so the same token is no news when it returns.
func (c *computation) recordToken(t tokenChoice, overrides bool) {
	c.out.Record.Token, c.out.Record.Rejected = "", ""
	if !overrides && !c.wasMadeServer() {
		return
	}

	c.out.Record.Token = c.Record.Token
	if c.Record.Token == "" && t.wereRead {
		c.out.Record.Token = digest(t.Owner.Password)
	}
}

// useOurToken adds Suffrage's token, and reports what is wrong with it or with the owner's.
func (c *computation) useOurToken(t tokenChoice) {
	hasNewToken := t.isChanged && !t.isGap
	switch {
	case t.Tried && !t.ours.Opens:
		c.report(TokenWrong)
	case hasNewToken && t.MayBeBehind:
		c.report(TokenWaits)
	case hasNewToken && t.wasTried:
		c.report(TokenIgnored)
	}

	// If no token opens the datastore, the owner's may still be the cluster's.
	hasBetter := !t.Tried || t.ours.Opens
	isRejected := t.wasTried && hasBetter
	if hasNewToken && isRejected {
		c.out.Record.Rejected = digest(t.Owner.Password)
	}

	reason := "the token that you have set is not the servers' token"
	if t.isGap {
		reason = "you have set no token, and K3s needs one to join the cluster"
	}
	c.add(c.chooseTokenPlace(t), "token-file", reason, t.file)
}

// chooseTokenPlace uses the environment if that is enough. A reset in a shell then takes the token from its own flag,
// from the owner's files, or from K3s's own copy.
func (c *computation) chooseTokenPlace(t tokenChoice) Place {
	// The token that Suffrage found in the owner's files is one for K3s's agent, and a reset would fail with it.
	source := c.Owner.Last("token").Source
	isInFiles := source == File || source == LateFile
	isFirstToken := !t.isGap && !t.isChanged
	misleadsShell := isInFiles && isFirstToken

	variableWins := c.ReadsEnvironment && c.Owner.Last("token-file").Source == Variable
	if c.Role == Agent || variableWins && !misleadsShell {
		return Environment
	}

	// A server always keeps that file.
	present, _ := c.Present.Find("token-file")
	if present.Place == Carried || c.Request.Leave && !c.Request.JoinsAgain {
		return Carried
	}
	return DropIn
}
