// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.audit;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Channel;
import io.varve.api.Problem;
import io.varve.api.Role;
import io.varve.api.audit.AuditRecord;
import io.varve.api.audit.ReadAudit;
import io.varve.ops.OpsBed;
import io.varve.ops.auth.Caller;
import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class AuditFilterTest {
  private static final AuditRecord DONE = record("createDisk", "main", null);
  private static final AuditRecord FAILED =
      record("listFiles", "usb", Problem.of(404, "not-found", "no /etc/secret", null));

  private static AuditRecord record(String operation, String pool, Problem problem) {
    return new AuditRecord(
        1,
        Instant.EPOCH,
        "id",
        "ann",
        Channel.COMMAND,
        operation,
        pool + "/Web",
        List.of(pool),
        AuditRecord.Outcome.of(problem),
        null,
        problem,
        List.of());
  }

  private static Stream<AuditRecord> found(
      Caller caller, String search, String operation, boolean failed) {
    AuditFilter filter =
        new AuditFilter(
            caller, new ReadAudit(null, null, null, null, null, search, operation, failed));
    return Stream.of(DONE, FAILED).filter(each -> filter.apply(each) != null);
  }

  @Test
  void allConditionsMustHold() {
    assertThat(found(OpsBed.ADMIN, "MAIN/w", null, false)).containsExactly(DONE);
    assertThat(found(OpsBed.ADMIN, "ann", null, true)).containsExactly(FAILED);
    assertThat(found(OpsBed.ADMIN, "web", "createDisk", false)).containsExactly(DONE);
  }

  @Test
  void aSearchRevealsNothingThatATokenMayNotRead() {
    assertThat(found(OpsBed.token(Role.VIEWER), "secret", null, false)).isEmpty();
    assertThat(found(OpsBed.token(Role.OPERATOR, "main"), "web", null, false))
        .containsExactly(DONE);
  }

  @Test
  void findsADiskThatWasNamedWithoutItsPool() {
    AuditRecord typed =
        new AuditRecord(
            DONE.id(),
            DONE.time(),
            DONE.requestId(),
            DONE.actor(),
            DONE.channel(),
            DONE.operation(),
            "web",
            List.of("main"),
            DONE.outcome(),
            null,
            null,
            List.of());
    assertThat(List.of("main/web", "other/web", "main/db"))
        .filteredOn(search ->
            new AuditFilter(
                        OpsBed.ADMIN,
                        new ReadAudit(null, null, null, null, null, search, null, false))
                    .apply(typed)
                != null)
        .containsExactly("main/web");
  }
}
