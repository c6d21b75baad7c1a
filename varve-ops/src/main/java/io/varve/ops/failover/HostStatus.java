// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.failover;

import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.json.ApiJson;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Collectors;

/// What a host reports about its memory and storage.
///
/// @param memoryBytes its physical memory
/// @param availableBytes what its kernel could give to new processes
/// @param pools the names of the shared pools that it can use
/// @param unavailable why it cannot use the others, by name
public record HostStatus(
    long memoryBytes, long availableBytes, List<String> pools, Map<String, String> unavailable) {
  private static final String PREFIX = "status/";

  /// The last report of each host, by its ID.
  public static Map<UUID, HostStatus> all(ClusterStore store) {
    return store.list(PREFIX).stream()
        .collect(
            Collectors.toMap(
                entry -> UUID.fromString(entry.key().substring(PREFIX.length())),
                entry -> ApiJson.read(entry.value(), HostStatus.class)));
  }

  /// Every write makes all servers read the store again, so small changes of the available memory
  /// are not written.
  public void report(ClusterStore store, UUID host) {
    HostStatus old =
        store
            .get(PREFIX + host)
            .map(each -> ApiJson.read(each.value(), HostStatus.class))
            .orElse(null);
    if (old == null
        || Math.abs(old.availableBytes - availableBytes) > memoryBytes / 32
        || !old.equals(new HostStatus(memoryBytes, old.availableBytes, pools, unavailable))) {
      store.put(PREFIX + host, ApiJson.compact(this), ClusterStore.Lifetime.PERMANENT);
    }
  }
}
