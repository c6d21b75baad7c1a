// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import java.io.IOException;
import java.util.List;

/// Times snapshots of a served disk, alternately on its owner and on another host.
record ForwardingCost(Hosts hosts, String disk, int owner) {
  /// The servers' JVMs are still compiling during the first requests.
  private static final int WARM_UP = 5;

  /// A command starts a JVM, so it gets fewer samples.
  private static final int REQUESTS_PER_COMMAND = 4;

  void measure(int samples) throws IOException {
    String path = "/pools/main/disks/" + disk + "/snapshots";
    for (int i = samples == 0 ? 0 : -WARM_UP; i < samples; i++) {
      for (int host : List.of(owner, Hosts.except(owner).getFirst())) {
        String where = host == owner ? "on the owner" : "forwarded";
        double seconds = hosts.timePost(host, path, "{'name':'timed'}");
        delete(path);
        if (i >= 0) {
          hosts.timings.add("snapshot request, " + where, seconds);
        }
        if (i >= 0 && i % REQUESTS_PER_COMMAND == 0) {
          long start = System.nanoTime();
          hosts.shell(host, "varve snapshot create main/" + disk + "@timed").ok();
          hosts.timings.addSince("snapshot command, " + where, start);
          delete(path);
        }
      }
    }
  }

  private void delete(String path) throws IOException {
    hosts.patiently(() -> hosts.api(owner, "DELETE", path + "/timed", "")).ok();
  }
}
