package main

import clientv3 "go.etcd.io/etcd/client/v3"

func (r *request) putOp(number int, options ...clientv3.OpOption) clientv3.Op {
	value := r.data.records[number].Value
	if r.Decodes {
		value = encode(decodedUsers[number])
	}
	return clientv3.OpPut(r.key(number), value, append(options, clientv3.WithLease(clientv3.LeaseID(r.Lease)))...)
}

// One caller gives every server the same revisions.
func fill(r *request) {
	r.each((r.Count-r.From+r.Batch-1)/r.Batch, func(call int) {
		var ops []clientv3.Op
		for number := r.From + call*r.Batch; number < r.Count && len(ops) < r.Batch; number++ {
			ops = append(ops, r.putOp(number))
		}
		expect("the number of responses", len(must(r.client.Txn(r.ctx).Then(ops...).Commit()).Responses), len(ops))
	})
}

func put(r *request) {
	r.each(r.Count, func(i int) { must(r.client.Do(r.ctx, r.putOp(i))) })
}

// The transaction has the form of an API server's update.
func update(r *request) {
	r.each(r.Count, func(i int) {
		exists := clientv3.Compare(clientv3.ModRevision(r.key(i)), ">", 0)
		response := must(r.client.Txn(r.ctx).If(exists).Then(r.putOp(i)).Else(clientv3.OpGet(r.key(i))).Commit())
		expect("the outcome", response.Succeeded, true)
	})
}

func deleteEach(r *request) {
	r.each(r.Count, func(i int) { expect("the deleted keys", must(r.client.Delete(r.ctx, r.key(i))).Deleted, 1) })
}

func deletePrefix(r *request) {
	response := must(r.client.Delete(r.ctx, r.all(), clientv3.WithPrefix(), clientv3.WithPrevKV()))
	expect("the deleted keys", len(response.PrevKvs), r.Count)
	for _, kv := range response.PrevKvs {
		r.checkRecord(kv)
	}
}

func compact(r *request) {
	revision := must(r.client.Put(r.ctx, "/compacted", "yes")).Header.Revision
	must(r.client.Compact(r.ctx, revision, clientv3.WithCompactPhysical()))
	_, err := r.client.Get(r.ctx, "/compacted", clientv3.WithRev(revision-1))
	expect("a read of a compacted revision fails", err != nil, true)
}

// Removes all keys, leases and history.
func reset(r *request) {
	all := must(r.client.Leases(r.ctx)).Leases
	r.each(len(all), func(i int) { must(r.client.Revoke(r.ctx, all[i].ID)) })
	must(r.client.Delete(r.ctx, "/", clientv3.WithPrefix()))
	compact(r)
}
