package k3sconfig

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
)

// Package additions decides what Suffrage adds to K3s's settings. This file reads its inputs, and additionfiles.go
// writes its result.

const (
	joinDropIn  = string(additions.DropIn)
	gradeDropIn = string(additions.Grade)
	// carriedFile does not begin like Suffrage's other drop-ins, because a server needs it even without Suffrage.
	carriedFile = string(additions.Carried)

	additionsRecord = additions.RecordFile
	additionsLock   = additions.Folder + "/lock"
)

// additionsTimeout limits the wait for another writer.
const additionsTimeout = 2 * time.Minute

// addedVariables are the flags that Suffrage sets by their variables.
var addedVariables = []string{"server", "token-file"}

// ReadAdditions returns the owner's settings and Suffrage's present additions. dir is K3s's directory of drop-ins.
// It is for Suffrage's own use.
func (u Unit) ReadAdditions(dir string) (in additions.Inputs, err error) {
	owners, err := u.withoutAddedVariables(dir).readAllSources(dir, joinDropIn, gradeDropIn, carriedFile)
	if err != nil {
		return in, err
	}
	in = additions.Inputs{Owner: additions.Settings{}, KeyOf: settingKey, ReadsEnvironment: u.readsAddedVariables(dir)}
	in.IsList = func(flag string) bool { return flagTypeOf(flag) == listFlag }
	in.Pack = func(dataDir, key string, flags additions.Flags) (additions.Packed, bool) {
		return u.packSetting(dir, dataDir, key, flags)
	}

	for flag, values := range owners.settings {
		for i, v := range values {
			value := u.describeOwnersValue(dir, v)
			isInFile := value.Source == additions.File || value.Source == additions.LateFile
			value.Appends = isInFile && i >= owners.plainValues[flag]
			in.Owner[flag] = append(in.Owner[flag], value)
		}
	}

	in.LacksCarriedFile = lacksCarriedFile(u.underRoot(dir))
	in.Carried, err = readCarriedRecord(u.underRoot(dir))
	if err != nil {
		return in, err
	}

	if in.Present, err = readAdditionFiles(u.underRoot(dir)); err != nil {
		return in, err
	}
	in.Record, err = ReadAdditionsRecord(u.underRoot(dir))
	return in, err
}

// ReadAdditionsRecord reads the record among K3s's drop-ins. A missing or damaged one is empty, so that the owner's present
// values count as unchanged.
func ReadAdditionsRecord(dir string) (r additions.Record, err error) {
	data, err := readSmallFile(filepath.Join(dir, additionsRecord))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return r, fmt.Errorf("host: %w", err)
	}
	if json.Unmarshal(data, &r) != nil {
		return additions.Record{}, nil
	}
	return r, nil
}

// UpdateAdditions computes Suffrage's additions anew, and writes those that have changed. complete adds the role and
// the facts to the result of ReadAdditions. Nobody else changes the additions meanwhile. It is for Suffrage's own use.
func (u Unit) UpdateAdditions(ctx context.Context, dir string, complete func(*additions.Inputs) error) (additions.Result, error) {
	return u.updateAdditions(ctx, durable.Folder{}, dir, complete)
}

func (u Unit) updateAdditions(
	ctx context.Context, f durable.Folder, dir string, complete func(*additions.Inputs) error,
) (r additions.Result, err error) {
	f.Path = u.underRoot(dir)
	unlock, err := lockAdditions(ctx, f)
	if err != nil {
		return r, err
	}
	defer unlock()
	in, err := u.ReadAdditions(dir)
	if err != nil {
		return r, err
	}
	present := in.Present
	if err := complete(&in); err != nil {
		return r, err
	}
	r = additions.Compute(in)
	return r, writeAdditionFiles(f, present, r, in.Request.Carried != nil)
}

// lockAdditions keeps the agent, a root command and a start of K3s from writing at the same time.
func lockAdditions(ctx context.Context, f durable.Folder) (unlock func(), err error) {
	if _, err := os.Stat(f.PathOf(additions.Folder)); err != nil {
		// Other users' checks read the variables.
		if err := durable.MkdirPublic(f.PathOf(additions.Folder)); err != nil {
			return nil, fmt.Errorf("host: make K3s's directory of settings: %w", err)
		}
	}
	lock, err := os.OpenFile(f.PathOf(additionsLock), os.O_RDONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("host: lock: %w", err)
	}
	return durable.Lock(ctx, lock)
}

// request changes the additions as an order or a command says.
func (u Unit) request(ctx context.Context, f durable.Folder, dir string, role additions.Role, r additions.Request) error {
	ctx, cancel := context.WithTimeout(ctx, additionsTimeout)
	defer cancel()
	_, err := u.updateAdditions(ctx, f, dir, func(in *additions.Inputs) error {
		in.Role, in.Request = role, r
		return nil
	})
	return err
}

// withoutAddedVariables returns the unit with only the owner's variables.
func (u Unit) withoutAddedVariables(dir string) Unit {
	ours := filepath.Join(dir, additions.EnvironmentFile)
	u.EnvironmentFiles = slices.DeleteFunc(slices.Clone(u.EnvironmentFiles), func(file string) bool { return file == ours })
	return u
}

// readsAddedVariables reports whether the unit reads Suffrage's variables, and no later file overrides them.
func (u Unit) readsAddedVariables(dir string) bool {
	i := slices.Index(u.EnvironmentFiles, filepath.Join(dir, additions.EnvironmentFile))
	if i < 0 {
		return false
	}
	u.Environment, u.EnvironmentFiles = nil, u.EnvironmentFiles[i+1:]
	later, err := u.readEnvironment()
	return err == nil && !slices.ContainsFunc(addedVariables, func(flag string) bool { return later[flagVariables[flag]].From != "" })
}

func (u Unit) describeOwnersValue(dir string, v Setting) additions.Value {
	out := additions.Value{Text: v.Value, Alias: v.Alias, Source: additions.File, From: strings.TrimPrefix(v.From, u.Root)}
	switch {
	case v.Variable != "":
		out.Source = additions.Variable
	case v.From == CommandLine:
		out.Source, out.From, out.FollowsCarried = additions.CommandLine, u.Name, true
	case filepath.Dir(v.From) == u.underRoot(dir) && filepath.Base(v.From) > joinDropIn:
		out.Source, out.FollowsCarried = additions.LateFile, filepath.Base(v.From) > carriedFile
	}
	return out
}

// settingKey returns the key of a flag's value in a Bundle.
func settingKey(flag, value string) string {
	switch secret := strings.TrimSuffix(flag, "-file"); {
	case slices.Contains(argumentFlags, flag):
		key, _ := argumentKey(flag, value)
		return key
	case flag == sanFlag:
		return flag + "=" + value
	case slices.Contains(secretFileFlags, secret):
		return secret
	}
	return flag
}
