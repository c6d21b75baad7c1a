// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.EngineConfig;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.DomainNeeds;
import io.varve.engine.model.Keep;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RetentionTest {
  private static RetentionCandidate takenAt(long hour) {
    return new RetentionCandidate(
        new UUID(0, hour),
        "auto-1970-01-01-%04d".formatted(hour),
        Instant.ofEpochSecond(hour * 3600),
        false,
        null,
        false);
  }

  @Test
  void theLatestSnapshotStaysIfTheClockWasBehindAndLaterAhead(@TempDir Path home) {
    Context context =
        new Context(
            EngineConfig.of(home, new MemoryCatalog()), null, null, null, null, DomainNeeds.NONE);
    List<RetentionCandidate> all = List.of(takenAt(100), takenAt(101), takenAt(50), takenAt(900));

    assertThat(
            new Retention(context, null, null)
                .expendable(all, List.of(Keep.parse("1")), takenAt(102).taken()))
        .containsExactly(all.getFirst().id());
  }
}
