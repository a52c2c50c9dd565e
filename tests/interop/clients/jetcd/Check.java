import io.etcd.jetcd.*;
import io.etcd.jetcd.op.*;
import io.etcd.jetcd.options.*;
import java.io.File;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.CompletableFuture;

/** Uses an endpoint with jetcd, and prints the name of each check that holds: ENDPOINT CA CERTIFICATE KEY USER PASSWORD. */
public class Check {
  static ByteSequence bytes(String text) {
    return ByteSequence.from(text, StandardCharsets.UTF_8);
  }

  static void expect(boolean holds, String name) {
    if (!holds) throw new AssertionError(name);
    System.out.println(name);
  }

  public static void main(String[] args) throws Exception {
    try (Client client = Client.builder().endpoints(args[0]).authority("localhost").user(bytes(args[4])).password(bytes(args[5]))
        .sslContext(tls -> tls.trustManager(new File(args[1])).keyManager(new File(args[2]), new File(args[3]))).build()) {
      KV kv = client.getKVClient();
      ByteSequence key = bytes("java/a");
      long revision = kv.put(key, bytes("1")).get().getHeader().getRevision();
      kv.txn().If(new Cmp(key, Cmp.Op.EQUAL, CmpTarget.modRevision(revision))).Then(Op.put(key, bytes("2"), PutOption.DEFAULT))
          .commit().get();
      expect(kv.get(key).get().getKvs().get(0).getValue().equals(bytes("2")), "keys and transactions");

      CompletableFuture<ByteSequence> watched = new CompletableFuture<>();
      client.getWatchClient().watch(key, WatchOption.builder().withRevision(revision).build(),
          response -> watched.complete(response.getEvents().get(0).getKeyValue().getValue()), watched::completeExceptionally);
      expect(watched.get().equals(bytes("1")), "watch");

      Lease leases = client.getLeaseClient();
      long lease = leases.grant(60).get().getID();
      ByteSequence lock = client.getLockClient().lock(bytes("java/lock"), lease).get().getKey();
      expect(kv.get(lock).get().getKvs().get(0).getLease() == lease, "lock");
      client.getElectionClient().campaign(bytes("java/election"), lease, bytes("me")).get();
      expect(client.getElectionClient().leader(bytes("java/election")).get().getKv().getValue().equals(bytes("me")), "election");
      long ttl = leases.keepAliveOnce(lease).get().getTTL();
      leases.revoke(lease).get();
      expect(ttl == 60 && kv.get(lock).get().getCount() == 0, "leases");
      expect(client.getClusterClient().listMember().get().getMembers().size() == 1, "member list");
    }
    System.exit(0);
  }
}
