package k3sconfig

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"
)

// SearchPath returns the PATH for a K3s that Suffrage runs. It begins with systemd's, so K3s finds the same helper
// programs as its service does. The PATH of sudo may lack /usr/local.
func SearchPath() string {
	return strings.TrimSuffix("/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:"+os.Getenv("PATH"), ":")
}

// askFlagTimeout limits one run of K3s that only parses its flags.
const askFlagTimeout = 5 * time.Second

// HasFlag asks a K3s program whether its server has a flag. K3s's help omits the hidden flags. So
// this gives K3s a command line that it must reject for a flag of any type, and reads the reason.
func HasFlag(ctx context.Context, program, flag string) (bool, error) {
	return askForFlag(ctx, program, ServerRole, flag)
}

// askForFlag is HasFlag for either role.
func askForFlag(ctx context.Context, program, role, flag string) (bool, error) {
	if !reportableFlag.MatchString(flag) {
		return false, fmt.Errorf("%.80q is no name of a flag", flag)
	}
	ctx, cancel := context.WithTimeout(ctx, askFlagTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, role, "--help", "--"+flag+"=x", "--"+flag)
	cmd.Env, cmd.WaitDelay = []string{configVariable + "=" + os.DevNull, "PATH=" + SearchPath()}, time.Second
	said, _ := cmd.CombinedOutput() // it always fails
	switch {
	case regexp.MustCompile(`not defined: -` + flag + `\s`).Match(said):
		return false, nil
	// Its parser complains about the value, or its help lists the flag.
	case regexp.MustCompile(`(needs an argument:|"x" for( flag)?) -` + flag + `[\s:]|(?m:^ +--` + flag + `[\s,])`).Match(said):
		return true, nil
	}
	return false, fmt.Errorf("%s does not say whether it has that flag", program)
}
