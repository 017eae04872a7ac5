package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/pflag"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// commands are what an owner types beside a running server. K3s asks its supervisor, and the double asks its etcd.
var commands = map[string]func(s *store, ctx context.Context, f commandFlags) error{
	"token rotate":       (*store).rotateToken,
	"etcd-snapshot save": (*store).saveSnapshot,
}

type commandFlags struct{ token, newToken string }

func runCommand(ctx context.Context, name string, args []string) error {
	var given commandFlags
	flags := pflag.NewFlagSet(name, pflag.ContinueOnError)
	dir := flags.StringP("data-dir", "d", cmp.Or(os.Getenv("K3S_DATA_DIR"), defaultDataDir), "data directory")
	flags.StringVarP(&given.token, "token", "t", os.Getenv("K3S_TOKEN"), "the present token")
	flags.StringVar(&given.newToken, "new-token", rand.Text(), "the token that replaces it")
	t, err := tuning(os.Getenv)
	if err = errors.Join(err, flags.Parse(args)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	s := &store{o: Options{Tuning: t}, l: layout(*dir)}
	if s.client, err = s.dial(ctx, s.local()); err != nil {
		return err
	}
	defer s.client.Close()
	return commands[name](s, ctx, given)
}

// rotateToken changes the record, and this server's token file. The files of the other servers keep the old token.
func (s *store) rotateToken(ctx context.Context, f commandFlags) error {
	old, err1 := choosePassword(s.l, f.token)
	put, err2 := putBootstrap(password(f.newToken))
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	key := bootstrapKey(old)
	done, err := s.client.Txn(ctx).If(clientv3.Compare(clientv3.Version(key), ">", 0)).Then(put, clientv3.OpDelete(key)).Commit()
	if err != nil {
		return err
	}
	if !done.Succeeded {
		return errors.New("not authorized")
	}
	_, err = setToken(s.l, f.newToken)
	return err
}

func (s *store) saveSnapshot(ctx context.Context, _ commandFlags) error {
	stream, err := s.client.SnapshotWithVersion(ctx)
	if err != nil {
		return err
	}
	defer stream.Snapshot.Close()
	content, err1 := io.ReadAll(stream.Snapshot)
	member, err2 := os.ReadFile(s.l.nameFile())
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	name := fmt.Sprintf("on-demand-%s-%d", nodeOf(string(member)), time.Now().Unix())
	if err := write(s.l.server("db", "snapshots", name), content); err != nil {
		return err
	}
	fmt.Printf("Snapshot %s saved.\n", name)
	return nil
}
