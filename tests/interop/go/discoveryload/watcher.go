package main

import (
	"context"
	"log"
	"strconv"
	"sync"
	"sync/atomic"

	"etcd-ts.dev/interop/loads"
	clientv3 "go.etcd.io/etcd/client/v3"
)

var missedEvents atomic.Int64

// The last event that a watcher has seen of a key. The version is 0 after a deletion.
type seen struct{ version, revision int64 }

type watcher struct {
	service  *service
	mutex    sync.Mutex
	keys     map[string]seen
	revision int64
	round    int
}

// Returns when the watch exists. The service must have no keys yet.
func watch(client *clientv3.Client, s *service) *watcher {
	w := &watcher{service: s, keys: map[string]seen{}}
	responses := client.Watch(context.Background(), s.prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	if created := <-responses; !created.Created {
		log.Fatalf("the watch of %s was not created: %v", s.prefix, created.Err())
	}
	go func() {
		for response := range responses {
			loads.Must(response.Err())
			for _, event := range response.Events {
				w.record(event)
			}
		}
		log.Fatalf("the watch of %s ended", s.prefix)
	}()
	return w
}

// A key's versions count its puts, so a gap in them is a missed event. A wrong event ends the program.
func (w *watcher) record(event *clientv3.Event) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	kv, key := event.Kv, string(event.Kv.Key)
	if kv.ModRevision <= w.revision {
		log.Fatalf("the watch of %s has revision %d after %d", w.service.prefix, kv.ModRevision, w.revision)
	}
	before := w.keys[key]
	w.revision, w.keys[key] = kv.ModRevision, seen{kv.Version, kv.ModRevision}
	if event.Type == clientv3.EventTypeDelete {
		if before.version == 0 {
			missedEvents.Add(1)
		}
		return
	}
	if kv.Version != before.version+1 {
		missedEvents.Add(1)
	}
	if key == w.service.roundKey() {
		round, err := strconv.Atoi(string(kv.Value))
		loads.Must(err)
		w.round = max(w.round, round)
	} else if string(kv.Value) != addressOf(key) {
		log.Fatalf("%s has the wrong value %q", key, kv.Value)
	}
}

func (w *watcher) hasSeenRound(round int) bool {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	return w.round >= round
}

// Counts the events that the watcher has not seen yet. `stored` has the revisions of the keys in a list that was made
// after the instances had registered.
func (w *watcher) lacks(registered []*instance, stored map[string]int64) (count int64) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	for key, revision := range stored {
		if w.keys[key].revision < revision {
			count++
		}
	}
	for _, each := range registered {
		if last := w.keys[each.key]; stored[each.key] == 0 && (last.revision == 0 || last.version != 0) {
			count++
		}
	}
	return count
}
