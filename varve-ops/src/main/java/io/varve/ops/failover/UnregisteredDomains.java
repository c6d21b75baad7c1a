// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.failover;

import io.varve.ops.cluster.ClusterStore;
import java.util.List;
import java.util.UUID;

/// Each host's last report of its libvirt domains that use a shared disk and are no registered VM.
/// Nothing moves or restarts those.
public final class UnregisteredDomains {
  private static final String PREFIX = "domains/";

  private UnregisteredDomains() {}

  public static List<String> of(ClusterStore store, UUID host) {
    return store.get(PREFIX + host).stream().flatMap(entry -> entry.value().lines()).toList();
  }

  public static void report(ClusterStore store, UUID host, List<String> names) {
    if (!of(store, host).equals(names)) {
      store.put(PREFIX + host, String.join("\n", names), ClusterStore.Lifetime.PERMANENT);
    }
  }
}
