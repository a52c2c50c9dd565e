"""Uses an endpoint with etcd3gw, and prints the name of each check that holds: HOST PORT CA CERTIFICATE KEY USER PASSWORD."""

import sys

import etcd3gw

host, port, ca, certificate, key, user, password = sys.argv[1:]
client = etcd3gw.client(host=host, port=int(port), protocol="https", ca_cert=ca, cert_cert=certificate, cert_key=key,
                        timeout=60, api_path="/v3/")
client.session.trust_env = False
# The library has no login of its own.
token = client.post(client.get_url("/auth/authenticate"), json={"name": user, "password": password})["token"]
client.session.headers["Authorization"] = token

assert client.create("py/a", "1") and not client.create("py/a", "2")
assert client.replace("py/a", "1", "3") and client.get("py/a") == [b"3"]
assert len(client.get_prefix("py/")) == 1 and client.delete("py/a")
print("keys and transactions")

lease = client.lease(60)
client.put("py/leased", "1", lease)
assert lease.refresh() == 60 and lease.keys() == [b"py/leased"]
assert lease.revoke() and client.get("py/leased") == []
print("leases")

with client.lock("py/lock") as lock:
    assert lock.is_acquired() and not client.lock("py/lock").acquire()
print("lock")

client.put("py/large", "v" * 50_000)
events, cancel = client.watch("py/large", start_revision=1)
assert next(events)["kv"]["value"] == b"v" * 50_000
cancel()
print("watch of a 50 kB value")
