package main

import (
	"bytes"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const topKeys = 10

func (r *request) key(number int) string { return r.Prefix + r.data.records[number].Key }

// The prefix of all keys of the request.
func (r *request) all() string { return r.Prefix + r.DataPrefix }

// Spreads calls over the stored records.
func (r *request) scattered(call int) int { return call * 7919 % r.Count }

func (r *request) checkRecord(kv *mvccpb.KeyValue) {
	if r.Decodes {
		expect("the key of a value", r.data.records[decode[user](kv.Value).ID].Key == string(kv.Key[len(r.Prefix):]), true)
		return
	}
	number, isKnown := r.data.numbers[string(kv.Key[len(r.Prefix):])]
	expect("a stored key and its value", isKnown && number < r.Count && r.data.records[number].Value == string(kv.Value), true)
}

// Checks that the parts of a list are all records, in the order of their keys.
func (r *request) checkList(list func(part func([]*mvccpb.KeyValue))) {
	for range r.Calls {
		var last []byte
		seen := 0
		list(func(kvs []*mvccpb.KeyValue) {
			for _, kv := range kvs {
				r.checkRecord(kv)
				expect("the order of keys", bytes.Compare(last, kv.Key), -1)
				last = kv.Key
			}
			seen += len(kvs)
		})
		expect("the number of keys", seen, r.Count)
	}
}

func (r *request) getAll(options ...clientv3.OpOption) *clientv3.GetResponse {
	return must(r.client.Get(r.ctx, r.all(), append(options, clientv3.WithPrefix())...))
}

func (r *request) checkGet(kvs []*mvccpb.KeyValue, key string) {
	expect("the number of keys", len(kvs), 1)
	expect("the key", string(kvs[0].Key), key)
	r.checkRecord(kvs[0])
}

func get(r *request) {
	r.each(r.Calls, func(i int) {
		key := r.key(r.scattered(i))
		r.checkGet(must(r.client.Get(r.ctx, key)).Kvs, key)
	})
}

func getMany(r *request) {
	r.each(r.Calls, func(call int) {
		ops := make([]clientv3.Op, r.Batch)
		for i := range ops {
			ops[i] = clientv3.OpGet(r.key(r.scattered(call*r.Batch + i)))
		}
		responses := must(r.client.Txn(r.ctx).Then(ops...).Commit()).Responses
		for i, op := range ops {
			r.checkGet(responses[i].GetResponseRange().Kvs, string(op.KeyBytes()))
		}
	})
}

func wholeRange(r *request) {
	r.checkList(func(part func([]*mvccpb.KeyValue)) { part(r.getAll().Kvs) })
}

func pages(r *request) {
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(r.all()))
	r.checkList(func(part func([]*mvccpb.KeyValue)) {
		for from, revision := r.all(), int64(0); ; {
			page := must(r.client.Get(r.ctx, from, end, clientv3.WithLimit(int64(r.Batch)), clientv3.WithRev(revision)))
			if part(page.Kvs); !page.More {
				return
			}
			if from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"; revision == 0 {
				revision = page.Header.Revision
			}
		}
	})
}

func stream(r *request) {
	r.checkList(func(part func([]*mvccpb.KeyValue)) {
		for chunk := range must(r.client.GetStream(r.ctx, r.all(), clientv3.WithPrefix())) {
			must(0, chunk.Err())
			part(chunk.Kvs)
		}
	})
}

func rangeInTxn(r *request) {
	r.checkList(func(part func([]*mvccpb.KeyValue)) {
		ops := []clientv3.Op{clientv3.OpPut("/listed", "yes"), clientv3.OpGet(r.all(), clientv3.WithPrefix())}
		part(must(r.client.Txn(r.ctx).Then(ops...).Commit()).Responses[1].GetResponseRange().Kvs)
	})
}

func keys(r *request) {
	for range r.Calls {
		kvs := r.getAll(clientv3.WithKeysOnly()).Kvs
		expect("the number of keys", len(kvs), r.Count)
		for i, kv := range kvs {
			expect("a key in order, without its value", len(kv.Value) == 0 && (i == 0 || bytes.Compare(kvs[i-1].Key, kv.Key) < 0), true)
		}
	}
}

func count(r *request) {
	for range r.Calls {
		expect("the count", r.getAll(clientv3.WithCountOnly()).Count, int64(r.Count))
	}
}

// The result is what `rank` says of each of the first keys.
func (r *request) top(rank func(*mvccpb.KeyValue) any, option clientv3.OpOption) {
	for range r.Calls {
		ranks := []any{}
		for _, kv := range r.getAll(option, clientv3.WithLimit(topKeys)).Kvs {
			r.checkRecord(kv)
			ranks = append(ranks, rank(kv))
		}
		expect("the number of keys", len(ranks), topKeys)
		r.result = ranks
	}
}

func keyOf(kv *mvccpb.KeyValue) any { return string(kv.Key) }

func byValue(r *request) { r.top(keyOf, clientv3.WithSort(clientv3.SortByValue, clientv3.SortAscend)) }

func lastKeys(r *request) { r.top(keyOf, clientv3.WithSort(clientv3.SortByKey, clientv3.SortDescend)) }

// Keys of one revision may come in any order.
func newest(r *request) {
	revision := func(kv *mvccpb.KeyValue) any { return kv.ModRevision }
	r.top(revision, clientv3.WithSort(clientv3.SortByModRevision, clientv3.SortDescend))
}

func changedSince(r *request) {
	last := must(r.client.Get(r.ctx, r.key(r.Count-1))).Kvs[0]
	r.top(keyOf, clientv3.WithMinModRev(last.ModRevision))
}
