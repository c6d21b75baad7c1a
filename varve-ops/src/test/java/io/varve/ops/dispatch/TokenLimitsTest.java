// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.dispatch;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Channel;
import io.varve.api.Role;
import io.varve.api.audit.AuditRecord;
import io.varve.api.vm.VmOperations;
import io.varve.ops.OpsBed;
import io.varve.ops.auth.Caller;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class TokenLimitsTest {
  private static final Caller TOKEN = OpsBed.token(Role.OPERATOR);

  private Instant now = Instant.EPOCH;
  private long threadMillis;
  private final TokenLimits limits = new TokenLimits(() -> now, () -> threadMillis);

  private void query(Caller caller, long millis) {
    try {
      limits.run(caller, VmOperations.LIST, () -> threadMillis += millis);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Test
  void aLongQueryIsPaidForInLaterMinutes() {
    query(TOKEN, 29_000);
    query(TOKEN, 41_000);
    query(Caller.trusted(TOKEN.name(), Channel.SOCKET), 1);
    query(Caller.trusted("other", Channel.NETWORK), 1);
    for (int minute = 0; minute < 2; minute++) {
      assertThat(OpsBed.refusal(() -> query(TOKEN, 1))).isEqualTo("too-many-requests");
      now = now.plusSeconds(60);
    }
    query(TOKEN, 1);
  }

  @Test
  void aTokenThatHasUsedItsShareOfTheLogCanOnlyQuery() {
    AuditRecord record =
        new AuditRecord(
            0,
            now,
            "r",
            TOKEN.name(),
            Channel.NETWORK,
            "test",
            "x".repeat(16_000),
            List.of(),
            AuditRecord.Outcome.FAILED,
            null,
            null,
            List.of());
    for (long bytes = 0; bytes < TokenLimits.AUDIT_BYTES_PER_DAY; bytes += 16_000) {
      limits.charge(TOKEN, record, true);
    }
    assertThat(OpsBed.refusal(() -> limits.admit(TOKEN, VmOperations.SNAPSHOT)))
        .isEqualTo("too-many-requests");
    limits.admit(TOKEN, VmOperations.LIST);
    now = now.plus(Duration.ofDays(1));
    limits.admit(TOKEN, VmOperations.SNAPSHOT);
  }

  @Test
  @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void theProcessorTimeOfABusyThreadAdvances() throws IOException {
    long start = System.nanoTime();
    long before = TokenLimits.readThreadMillis();
    while (TokenLimits.readThreadMillis() < before + 100) {
      Thread.onSpinWait();
    }
    assertThat(Duration.ofNanos(System.nanoTime() - start)).isGreaterThan(Duration.ofMillis(50));
  }
}
