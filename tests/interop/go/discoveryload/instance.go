package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"sync/atomic"

	"etcd-ts.dev/interop/loads"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const ttlSeconds = 10

var lostLeases atomic.Int64

type service struct {
	prefix string
	mutex  sync.Mutex
	// Every instance whose put was acknowledged, also if it has ended since.
	instances []*instance
}

// The key that the command "serve" writes.
func (s *service) roundKey() string {
	return s.prefix + "round"
}

func (s *service) registered() []*instance {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.instances
}

type instance struct {
	client       *clientv3.Client
	lease        clientv3.LeaseID
	key          string
	stopRenewing context.CancelFunc
	// It was retired, or its lease was lost.
	hasEnded atomic.Bool
}

func addressOf(key string) string {
	return fmt.Sprintf(`{"instance":%q,"address":"10.0.0.1:8080"}`, key)
}

// A lease is lost when its key disappears, or when Go's client gives up renewing it.
func register(client *clientv3.Client, s *service) *instance {
	ctx, cancel := context.WithTimeout(context.Background(), 5*patience)
	defer cancel()
	var granted *clientv3.LeaseGrantResponse
	loads.Must(retry(ctx, func(ctx context.Context) (err error) {
		granted, err = client.Grant(ctx, ttlSeconds)
		return err
	}))
	renewing, stop := context.WithCancel(context.Background())
	i := &instance{client: client, lease: granted.ID, key: fmt.Sprintf("%s%x", s.prefix, granted.ID), stopRenewing: stop}
	renewals, err := client.KeepAlive(renewing, i.lease)
	loads.Must(err)
	go func() {
		for renewal := range renewals {
			if renewal.TTL != ttlSeconds {
				log.Fatalf("a lease of %d s was renewed for %d s", ttlSeconds, renewal.TTL)
			}
		}
		i.lose()
	}()
	loads.Must(retry(ctx, func(ctx context.Context) error {
		_, err := client.Put(ctx, i.key, addressOf(i.key), clientv3.WithLease(i.lease))
		if errors.Is(err, rpctypes.ErrLeaseNotFound) {
			i.lose()
			return nil
		}
		if err == nil {
			s.mutex.Lock()
			defer s.mutex.Unlock()
			s.instances = append(s.instances, i)
		}
		return err
	}))
	return i
}

func (i *instance) lose() {
	if !i.hasEnded.Swap(true) {
		lostLeases.Add(1)
	}
}

func (i *instance) retire() {
	i.hasEnded.Store(true)
	i.stopRenewing()
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	// If this fails, the lease expires.
	_, _ = i.client.Revoke(ctx, i.lease)
}
