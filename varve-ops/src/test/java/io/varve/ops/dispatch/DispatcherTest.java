// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.dispatch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.assertj.core.api.Assertions.tuple;

import io.varve.api.ApiException;
import io.varve.api.HostPath;
import io.varve.api.Observer;
import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;
import io.varve.api.Problem;
import io.varve.api.Response;
import io.varve.api.Role;
import io.varve.api.audit.AuditRecord;
import io.varve.api.audit.AuditRecord.Outcome;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.snapshot.DeleteSnapshots;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.engine.model.PoolView;
import io.varve.ops.OpsBed;
import io.varve.ops.auth.Caller;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DispatcherTest {
  public record Touch(
      @Nullable String pool, String disk, @HostPath @Nullable String file, boolean fail) {}

  public record Touched(List<String> pools) {}

  private static final Operation<Touch, Touched> TOUCH =
      Operation.post("touch", "/pools/{pool}/disks/{disk}/touch", Touch.class)
          .requires(Permission.OPERATE, "A test")
          .runs(Placement.LOCAL)
          .returns(Touched.class);

  @TempDir Path folder;
  private OpsBed bed;
  private int runs;

  @BeforeEach
  void open() throws IOException {
    bed = new OpsBed(folder);
    bed.pool("main", "web");
    bed.pool("other", "db");
    bed.dispatcher()
        .handlers()
        .add(
            TOUCH,
            (request, context) -> {
              runs++;
              context.warn("careful");
              if (request.fail()) {
                throw new NoSuchFileException("/gone");
              }
              return new Touched(
                  context.varve().pools().list().stream().map(PoolView::name).toList());
            });
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private Problem refusal(Caller caller, Touch request) {
    return catchThrowableOfType(ApiException.class, () -> bed.call(caller, TOUCH, request))
        .problem();
  }

  private List<AuditRecord> audit() throws IOException {
    return bed.dispatcher().audit().read(0, 100).records();
  }

  @Test
  void auditsTheStartAndTheOutcomeUnderTheDisksPool() throws IOException {
    Response<Touched> response =
        bed.dispatcher()
            .client(OpsBed.ADMIN)
            .call(TOUCH, new Touch(null, "web", null, false), Observer.NONE);

    assertThat(response.warnings()).containsExactly("careful");
    assertThat(audit())
        .extracting(
            AuditRecord::actor, AuditRecord::subject, AuditRecord::pools, AuditRecord::outcome)
        .containsExactly(
            tuple("ann", "main/web", List.of("main"), Outcome.STARTED),
            tuple("ann", "main/web", List.of("main"), Outcome.SUCCEEDED));
    assertThat(OpsBed.token(Role.VIEWER, "main").sees(audit().getLast())).isTrue();
    assertThat(OpsBed.token(Role.VIEWER, "other").sees(audit().getLast())).isFalse();
  }

  @Test
  void aPreviewIsAuditedOnlyIfItIsDenied() throws IOException {
    RunUpkeep preview = new RunUpkeep(null, true);
    bed.call(ScheduleOperations.UPKEEP, preview);
    assertThat(audit()).isEmpty();
    OpsBed.refusal(() -> bed.call(OpsBed.token(Role.VIEWER), ScheduleOperations.UPKEEP, preview));
    assertThat(audit()).extracting(AuditRecord::outcome).containsExactly(Outcome.DENIED);
  }

  @Test
  void theSubjectOfARestoreIsTheVmThatItCreates() throws IOException {
    for (String name : Arrays.asList(null, "drill")) {
      RestoreVm request =
          RestoreVm.of("vault/shop#1f")
              .snapshot("monday")
              .pool("main")
              .as(name)
              .disksOnly(true)
              .build();
      OpsBed.refusal(() -> bed.call(RestoreOperations.RESTORE, request));
      assertThat(audit().getLast().subject())
          .isEqualTo(name == null ? "main/shop@monday" : "main/drill@monday");
    }
  }

  @Test
  void theSubjectNamesASelection() throws IOException {
    DeleteSnapshots request = new DeleteSnapshots(List.of("web@a", "web@b"), false, null, false);
    assertThatThrownBy(() -> bed.call(SnapshotOperations.DELETE_SELECTION, request))
        .isInstanceOf(ApiException.class);

    assertThat(audit().getLast().subject()).isEqualTo("web@a, web@b");
  }

  @Test
  void aFailureBecomesAProblemInTheResponseAndInTheLog() throws IOException {
    Problem problem = refusal(OpsBed.ADMIN, new Touch("main", "web", null, true));

    assertThat(problem.code()).isEqualTo("no-such-file");
    assertThat(audit().getLast().problem()).isEqualTo(problem);
  }

  @Test
  void refusesBeforeTheHandlerRuns() throws IOException {
    Touch plain = new Touch("main", "web", null, false);
    Touch withPath = new Touch("main", "web", "/etc/passwd", false);

    assertThat(
            List.of(
                refusal(OpsBed.token(Role.VIEWER), plain),
                refusal(OpsBed.token(Role.OPERATOR, "other"), plain),
                refusal(OpsBed.token(Role.OPERATOR), withPath),
                refusal(OpsBed.token(Role.ADMIN, "main"), withPath)))
        .extracting(Problem::status)
        .containsOnly(403);
    assertThat(audit()).extracting(AuditRecord::outcome).hasSize(4).containsOnly(Outcome.DENIED);
    assertThat(
            refusal(OpsBed.token(Role.ADMIN), new Touch("main", "web", "relative", false)).status())
        .isEqualTo(400);
    assertThat(runs).isZero();
  }

  @Test
  void anUnwritableAuditLogIsAWarning() throws IOException {
    Files.writeString(folder.resolve("home/audit"), "not a directory");

    Response<Touched> response =
        bed.dispatcher()
            .client(OpsBed.ADMIN)
            .call(TOUCH, new Touch("main", "web", null, false), Observer.NONE);

    assertThat(response.warnings()).anyMatch(text -> text.contains("audit log"));
  }
}
