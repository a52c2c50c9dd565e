package main

import (
	"strconv"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const ttlSeconds = 3600

// The leases of a request have consecutive ids.
func (r *request) lease(number int) int64 { return r.Lease + int64(number) }

func grant(r *request) {
	service := clientv3.RetryLeaseClient(r.client)
	r.each(r.Count, func(i int) {
		expect("the lease", must(service.LeaseGrant(r.ctx, &pb.LeaseGrantRequest{ID: r.lease(i), TTL: ttlSeconds})).ID, r.lease(i))
	})
}

// Renews all leases on one stream, as a client does.
func keepAlive(r *request) {
	stream := must(clientv3.RetryLeaseClient(r.client).LeaseKeepAlive(r.ctx))
	var sender sync.WaitGroup
	sender.Go(func() {
		for i := range r.Calls {
			must(0, stream.Send(&pb.LeaseKeepAliveRequest{ID: r.lease(i % r.Count)}))
		}
	})
	for range r.Calls {
		expect("a lease is renewed", must(stream.Recv()).TTL > 0, true)
	}
	sender.Wait()
}

func revoke(r *request) {
	r.each(r.Count, func(i int) { must(r.client.Revoke(r.ctx, clientv3.LeaseID(r.lease(i)))) })
}

func timeToLive(r *request) {
	for range r.Calls {
		response := must(r.client.TimeToLive(r.ctx, clientv3.LeaseID(r.Lease), clientv3.WithAttachedKeys()))
		expect("the number of keys", len(response.Keys), r.Count)
	}
}

func leases(r *request) {
	for range r.Calls {
		expect("the number of leases", len(must(r.client.Leases(r.ctx)).Leases), r.Count)
	}
}

// Each caller has a session, and they take turns until `Calls` turns are done. `take` returns what ends a turn.
func (r *request) contend(take func(session *concurrency.Session, turn int) (release func() error)) {
	var holders atomic.Int32
	r.each(r.Callers, func(int) {
		session := must(concurrency.NewSession(r.client))
		for turn := range r.Calls / r.Callers {
			release := take(session, turn)
			expect("the number of holders", holders.Add(1), 1)
			holders.Add(-1)
			must(0, release())
		}
		must(0, session.Close())
	})
}

func lock(r *request) {
	r.contend(func(session *concurrency.Session, _ int) func() error {
		mutex := concurrency.NewMutex(session, r.Prefix)
		must(0, mutex.Lock(r.ctx))
		return func() error { return mutex.Unlock(r.ctx) }
	})
}

func elect(r *request) {
	r.contend(func(session *concurrency.Session, turn int) func() error {
		election := concurrency.NewElection(session, r.Prefix)
		must(0, election.Campaign(r.ctx, strconv.Itoa(turn)))
		expect("the leader", string(must(election.Leader(r.ctx)).Kvs[0].Key), election.Key())
		return func() error { return election.Resign(r.ctx) }
	})
}

func holdLease(r *request) {
	r.each(r.Calls, func(int) { must(0, must(concurrency.NewSession(r.client)).Close()) })
}
