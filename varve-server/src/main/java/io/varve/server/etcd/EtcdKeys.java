// SPDX-License-Identifier: Apache-2.0
package io.varve.server.etcd;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.ops.cluster.ClusterStore.Entry;
import java.io.IOException;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/// The keys below one prefix, and leases. All reads are linearizable. Thread-safe.
public final class EtcdKeys {
  private final EtcdGateway gateway;
  private final String root;

  /// @param root put before every key
  public EtcdKeys(EtcdGateway gateway, String root) {
    this.gateway = gateway;
    this.root = root;
  }

  /// Entries that were read together.
  ///
  /// @param revision of the whole store
  public record Snapshot(long revision, List<Entry> entries) {
    /// The entries with this prefix, by the rest of their keys.
    public Map<String, String> below(String prefix) {
      Map<String, String> values = new TreeMap<>();
      for (Entry entry : entries) {
        if (entry.key().startsWith(prefix)) {
          values.put(entry.key().substring(prefix.length()), entry.value());
        }
      }
      return values;
    }
  }

  public Optional<Entry> get(String key) throws IOException {
    return entries(gateway.read("kv/range", key(key), EtcdGateway.PATIENCE)).findFirst();
  }

  /// All entries with one of these prefixes.
  public Snapshot list(String... prefixes) throws IOException {
    ObjectNode request = object();
    for (String prefix : prefixes) {
      request.withArrayProperty("success").addObject().set("request_range", range(prefix));
    }
    JsonNode answer = gateway.read("kv/txn", request, EtcdGateway.PATIENCE);
    return new Snapshot(
        answer.at("/header/revision").asLong(0),
        answer
            .path("responses")
            .valueStream()
            .flatMap(each -> entries(each.path("response_range")))
            .toList());
  }

  /// Returns false if the key did not exist.
  public boolean delete(String key) throws IOException {
    return gateway.once("kv/deleterange", key(key)).path("deleted").asLong(0) > 0;
  }

  public Transaction transaction() {
    return new Transaction();
  }

  /// Changes that are applied together, if all conditions hold.
  public final class Transaction {
    private final ObjectNode request = object();

    private Transaction() {}

    /// @param revision 0 requires that the key does not exist
    public Transaction ifRevision(String key, long revision) {
      return condition(key(key), "EQUAL", revision);
    }

    /// Requires that no key with this prefix was created or changed after a revision.
    public Transaction ifUnchanged(String prefix, long revision) {
      return condition(range(prefix), "LESS", revision + 1);
    }

    private Transaction condition(ObjectNode keys, String result, long revision) {
      keys.put("target", "MOD").put("result", result).put("mod_revision", Long.toString(revision));
      request.withArrayProperty("compare").add(keys);
      return this;
    }

    public Transaction put(String key, String value) {
      return put(key, value, 0);
    }

    /// @param lease 0 for none
    public Transaction put(String key, String value, long lease) {
      return change(
          "request_put",
          key(key).put("value", value.getBytes(UTF_8)).put("lease", Long.toString(lease)));
    }

    public Transaction delete(String key) {
      return change("request_delete_range", key(key));
    }

    private Transaction change(String kind, ObjectNode change) {
      request.withArrayProperty("success").addObject().set(kind, change);
      return this;
    }

    /// Returns false, with no effect, if a condition does not hold.
    ///
    /// @throws IOException if no answer came; the changes may still be applied
    public boolean commit() throws IOException {
      return gateway.once("kv/txn", request).path("succeeded").asBoolean(false);
    }
  }

  /// Returns the ID of a new lease.
  public long grant(Duration lifetime) throws IOException {
    return gateway
        .once("lease/grant", object().put("TTL", lifetime.toSeconds()))
        .path("ID")
        .asLong();
  }

  /// Returns false if the lease has expired.
  public boolean renew(long lease) throws IOException {
    ObjectNode request = object().put("ID", Long.toString(lease));
    return gateway
            .read("lease/keepalive", request, EtcdGateway.PATIENCE)
            .at("/result/TTL")
            .asLong(0)
        > 0;
  }

  private static ObjectNode object() {
    return JsonNodeFactory.instance.objectNode();
  }

  private ObjectNode key(String key) {
    return object().put("key", (root + key).getBytes(UTF_8));
  }

  private ObjectNode range(String prefix) {
    byte[] end = (root + prefix).getBytes(UTF_8);
    // UTF-8 has no byte 0xff, so this cannot overflow.
    end[end.length - 1]++;
    return key(prefix).put("range_end", end);
  }

  private Stream<Entry> entries(JsonNode range) {
    return range
        .path("kvs")
        .valueStream()
        .map(each ->
            new Entry(
                text(each.path("key")).substring(root.length()),
                text(each.path("value")),
                each.path("mod_revision").asLong()));
  }

  private static String text(JsonNode base64) {
    return new String(Base64.getDecoder().decode(base64.asString("")), UTF_8);
  }
}
