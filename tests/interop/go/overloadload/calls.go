package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"log"
	"strings"
	"sync/atomic"

	"etcd-ts.dev/interop/loads"
	"etcd-ts.dev/interop/records"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

const (
	pageKeys    = 50
	connections = 18
)

// A kind of call. Each attempt is one call of grpc-go, so nothing is retried unseen.
type kind struct {
	// So many patient callers saturate the cluster.
	callers int
	// Whether each success is an entry of the log.
	writes bool
	call   func(ctx context.Context, number int) error
}

type caller struct {
	endpoints []string
	tls       *tls.Config
	pods      []records.Record
	conns     []*grpc.ClientConn
	next      atomic.Int64
}

func newCaller(endpoints []string, pods []records.Record) *caller {
	c := &caller{endpoints: endpoints, tls: loads.TLS(), pods: pods}
	for number := range connections {
		c.conns = append(c.conns, c.dial(number))
	}
	return c
}

func (c *caller) dial(number int) *grpc.ClientConn {
	address := strings.TrimPrefix(c.endpoints[number%len(c.endpoints)], "https://")
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(credentials.NewTLS(c.tls)))
	loads.Must(err)
	return conn
}

func (c *caller) kinds() map[string]kind {
	return map[string]kind{
		"updates":     {callers: 96, writes: true, call: c.update},
		"puts":        {callers: 400, writes: true, call: c.put},
		"grants":      {callers: 400, writes: true, call: c.grant},
		"sign-ins":    {callers: 2 * len(c.endpoints), writes: true, call: c.signIn},
		"pages":       {callers: 6 * len(c.endpoints), call: c.page},
		"gets":        {callers: 400, call: c.get},
		"connections": {callers: 12 * len(c.endpoints), call: c.connect},
	}
}

func (c *caller) conn() *grpc.ClientConn {
	return c.conns[int(c.next.Add(1))%len(c.conns)]
}

func (c *caller) pod(number int) records.Record {
	return c.pods[number%len(c.pods)]
}

// The transaction has the shape of kube-apiserver's, with a comparison that always holds.
func (c *caller) update(ctx context.Context, number int) error {
	pod := c.pod(number)
	key := []byte(pod.Key)
	response, err := pb.NewKVClient(c.conn()).Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{{
			Key: key, Target: pb.Compare_MOD, Result: pb.Compare_GREATER, TargetUnion: &pb.Compare_ModRevision{},
		}},
		Success: []*pb.RequestOp{{
			Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: []byte(pod.Value)}},
		}},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}},
	})
	if err == nil && !response.Succeeded {
		log.Fatalf("%s does not exist", key)
	}
	return err
}

func (c *caller) put(ctx context.Context, number int) error {
	key := fmt.Appendf(nil, "/registry/small/%d", number%10_000)
	_, err := pb.NewKVClient(c.conn()).Put(ctx, &pb.PutRequest{Key: key, Value: []byte(c.pod(number).Value[:256])})
	return err
}

func (c *caller) grant(ctx context.Context, _ int) error {
	_, err := pb.NewLeaseClient(c.conn()).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 3600})
	return err
}

func (c *caller) signIn(ctx context.Context, _ int) error {
	_, err := pb.NewAuthClient(c.conn()).Authenticate(ctx, &pb.AuthenticateRequest{Name: "app", Password: "app"})
	return err
}

func (c *caller) page(ctx context.Context, number int) error {
	request := &pb.RangeRequest{Key: []byte(c.pod(number).Key), RangeEnd: []byte("/registry/pods0"), Limit: pageKeys}
	response, err := pb.NewKVClient(c.conn()).Range(ctx, request)
	if err == nil && int64(len(response.Kvs)) != min(pageKeys, response.Count) {
		log.Fatalf("a page has %d of %d keys", len(response.Kvs), response.Count)
	}
	return err
}

func (c *caller) get(ctx context.Context, number int) error {
	return c.getOn(ctx, c.conn(), number)
}

func (c *caller) getOn(ctx context.Context, conn *grpc.ClientConn, number int) error {
	pod := c.pod(number)
	response, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte(pod.Key)})
	if err == nil && (len(response.Kvs) != 1 || string(response.Kvs[0].Value) != pod.Value) {
		log.Fatalf("%s has a wrong value", pod.Key)
	}
	return err
}

// A new connection counts when a get has succeeded on it.
func (c *caller) connect(ctx context.Context, number int) error {
	conn := c.dial(number)
	defer conn.Close()
	return c.getOn(ctx, conn, number)
}
