// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import io.varve.api.Problem;
import io.varve.engine.shared.Takeovers;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/// Checks for `doctor` that a failed host would stay fenced from CephFS. It changes nothing.
public final class CephChecks {
  private static final String EXPIRY = "mon_osd_blocklist_default_expire";
  private static final List<String> SWITCHES =
      List.of("mds_session_blocklist_on_timeout", "mds_session_blocklist_on_evict");

  /// No client has this address, so removing it from the blocklist only tests the permission.
  private static final CephAdmin.Client NOBODY = new CephAdmin.Client("0.0.0.0", 1);

  private CephChecks() {}

  /// Empty unless the pool is shared and on CephFS.
  public static List<Problem> problems(OperationContext context, String pool) {
    boolean shared =
        context.cluster().isPresent()
            && context.internals().sharedPools().list().stream()
                .anyMatch(each -> each.name().equals(pool));
    String server = shared ? context.internals().takeovers().metadataServer(pool) : null;
    return server == null
        ? List.of()
        : problems(
            new CephAdmin(context.environment(), () -> context.progress("checking Ceph", 0, 0)),
            server);
  }

  /// @param server see [Takeovers#metadataServer]
  public static List<Problem> problems(CephAdmin ceph, String server) {
    List<Problem> problems = new ArrayList<>();
    try {
      long seconds = (long) Double.parseDouble(ceph.setting("mon", EXPIRY));
      if (seconds < CephAdmin.LASTING.toSeconds()) {
        problems.add(
            unsafe(
                "blocks it for only " + seconds + " s",
                "mon " + EXPIRY + " " + 2 * CephAdmin.LASTING.toSeconds()));
      }
      for (String name : SWITCHES) {
        if (!ceph.setting("mds", name).equals("true")) {
          problems.add(unsafe("may not block it", "mds " + name + " true"));
        }
      }
      ceph.sessions(server);
      ceph.unblock(NOBODY);
    } catch (IOException | NumberFormatException e) {
      problems.add(
          Problem.of(
              503,
              "fence-failed",
              "this host could not evict a failed host from CephFS: " + e.getMessage(),
              CephAdmin.PERMISSIONS));
    }
    return problems;
  }

  private static Problem unsafe(String effect, String setting) {
    return Problem.of(
        409,
        "fence-expires",
        "if Ceph evicts a host by itself, it %s. The host's pending writes can then overwrite newer data"
            .formatted(effect),
        "Run: ceph config set " + setting);
  }
}
