package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

var megabyte = strings.Repeat("v", 1_000_000)

// openWatch opens a stream with one watcher and waits for its confirmation. The stream has gRPC's default limit of
// 4 MiB for a received message.
func openWatch(ctx context.Context, connection *grpc.ClientConn, key string) (pb.Watch_WatchClient, error) {
	stream, err := pb.NewWatchClient(connection).Watch(ctx)
	if err != nil {
		return nil, err
	}
	create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte(key)}}
	if err = stream.Send(&pb.WatchRequest{RequestUnion: create}); err != nil {
		return nil, err
	}
	_, err = stream.Recv()
	return stream, err
}

func cancelWatches(work load) error {
	return each(work.count, 8, func(int) error {
		ctx, cancel := context.WithCancel(work.ctx)
		defer cancel()
		_, err := openWatch(ctx, work.client.ActiveConnection(), "cancelled")
		return err
	})
}

func contendForMutex(work load) error {
	return each(2, 2, func(int) error {
		session, err := concurrency.NewSession(work.client)
		if err != nil {
			return err
		}
		defer session.Close()
		mutex := concurrency.NewMutex(session, "mutex")
		for range work.count / 2 {
			if err = mutex.Lock(work.ctx); err != nil {
				return err
			}
			if err = mutex.Unlock(work.ctx); err != nil {
				return err
			}
		}
		return nil
	})
}

func missDeadlines(work load) error {
	return each(work.count, 50, func(i int) error {
		ctx, cancel := context.WithTimeout(work.ctx, time.Duration(200+i%2000)*time.Microsecond)
		defer cancel()
		_, err := work.client.Put(ctx, "late", "x")
		// Nobody waits for the abandoned puts, so they may overload the disk. Go's server then times out, and ours refuses.
		overloaded := errors.Is(err, rpctypes.ErrTimeout) || errors.Is(err, rpctypes.ErrTooManyRequests)
		if overloaded || errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.DeadlineExceeded {
			return nil
		}
		return err
	})
}

func readLargeRanges(work load) error {
	const keysPerMegabyte = 20
	keys := work.megabytes * keysPerMegabyte
	err := each(keys, 8, func(i int) error {
		_, err := work.client.Put(work.ctx, fmt.Sprintf("range/%06d", i), megabyte[:len(megabyte)/keysPerMegabyte])
		return err
	})
	if err != nil {
		return err
	}
	return each(work.count, work.count, func(int) error {
		response, err := work.client.Get(work.ctx, "range/", clientv3.WithRange(fmt.Sprintf("range/%06d", keys)))
		if err == nil && len(response.Kvs) != keys {
			return fmt.Errorf("got %d keys instead of %d", len(response.Kvs), keys)
		}
		return err
	})
}

// watchAll opens count streams, puts the value several times, and expects every event on every stream.
func watchAll(work load, value string, puts int) error {
	streams := make([]pb.Watch_WatchClient, work.count)
	err := each(work.count, 100, func(i int) (err error) {
		streams[i], err = openWatch(work.ctx, work.client.ActiveConnection(), "watched")
		return err
	})
	for i := 0; i < puts && err == nil; i++ {
		_, err = work.client.Put(work.ctx, "watched", value)
	}
	if err != nil {
		return err
	}
	return each(work.count, work.count, func(i int) error {
		for events := 0; events < puts; {
			response, err := streams[i].Recv()
			if err != nil {
				return err
			}
			events += len(response.Events)
		}
		return nil
	})
}

func watchLargeEvents(work load) error { return watchAll(work, megabyte, work.megabytes) }

func openStreams(work load) error { return watchAll(work, "x", 1) }

func sendLargeMetadata(work load) error {
	pairs := []string{"x-large", megabyte[:500_000]}
	for i := range 1000 {
		pairs = append(pairs, fmt.Sprintf("x-%d", i), "v")
	}
	ctx := metadata.AppendToOutgoingContext(work.ctx, pairs...)
	return each(work.count, 4, func(int) error {
		_, err := work.client.Get(ctx, "unrelated")
		return err
	})
}

// openConnections keeps a watch open on each connection, so that the server cannot close any of them as idle.
func openConnections(work load) error {
	var opened atomic.Int64
	err := each(work.count, 50, func(int) error {
		connection, err := grpc.NewClient("passthrough:///"+work.endpoint, grpc.WithReadBufferSize(0),
			grpc.WithWriteBufferSize(0), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return err
		}
		if _, err = openWatch(work.ctx, connection, "connected"); err == nil {
			opened.Add(1)
		}
		return err
	})
	fmt.Printf("%d connections are open\n", opened.Load())
	return err
}
