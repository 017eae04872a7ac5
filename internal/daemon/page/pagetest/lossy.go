package pagetest

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// LossyKV makes each write, and loses etcd's answer to it.
type LossyKV struct{ clientv3.KV }

// Txn is clientv3.KV's.
func (kv LossyKV) Txn(ctx context.Context) clientv3.Txn { return lossyTxn{kv.KV.Txn(ctx)} }

type lossyTxn struct{ clientv3.Txn }

func (t lossyTxn) If(c ...clientv3.Cmp) clientv3.Txn    { return lossyTxn{t.Txn.If(c...)} }
func (t lossyTxn) Then(ops ...clientv3.Op) clientv3.Txn { return lossyTxn{t.Txn.Then(ops...)} }
func (t lossyTxn) Else(ops ...clientv3.Op) clientv3.Txn { return lossyTxn{t.Txn.Else(ops...)} }

func (t lossyTxn) Commit() (*clientv3.TxnResponse, error) {
	r, err := t.Txn.Commit()
	if err == nil && r.Responses[0].GetResponsePut() != nil {
		return nil, context.DeadlineExceeded
	}
	return r, err
}
