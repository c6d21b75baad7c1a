// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.peer;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.Status;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.SystemRequest;
import io.varve.ops.OpsBed;
import io.varve.ops.cluster.Membership;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class OutdatedPeerTest {
  /// Greets as 0.2.0 does, and records the requests.
  private static final String SSH =
      """
      echo varve-copy 1 clones trees generations checksums
      head -n 1 >"$0.requests"
      """;

  @Test
  void anOlderReceiverGetsNothingAndStatusNamesIt(@TempDir Path folder) throws IOException {
    Path ssh = Files.writeString(folder.resolve("ssh"), SSH);
    Map<String, String> variables = Map.of("VARVE_SSH", "sh " + ssh);
    try (OpsBed bed = new OpsBed(folder, InstantSource.system(), Membership.NONE, variables)) {
      bed.pool("main", "shop");
      SendDisks send = new SendDisks("main/shop", "nas:vault", true, false, null, false, false);

      assertThat(OpsBed.refusal(() -> bed.call(CopyOperations.SEND, send)))
          .isEqualTo("host-outdated");
      bed.varve().copies().follow("main/shop", "nas:vault", true);
      bed.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));

      assertThat(folder.resolve("ssh.requests")).isEmptyFile();
      Status status = bed.call(ProtectionOperations.STATUS, new SystemRequest());
      assertThat(status.ok()).isFalse();
      assertThat(status.attention())
          .filteredOn(AttentionItem::urgent)
          .extracting(AttentionItem::message)
          .anyMatch(text -> text.contains("nas: the receiver runs a Varve older than 0.3.0"));
    }
  }
}
