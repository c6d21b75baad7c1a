// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.ApiException;
import io.varve.api.Operation;
import io.varve.api.Problem;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.SendDisks;
import io.varve.api.doctor.DoctorOperations;
import io.varve.api.doctor.ExaminePool;
import io.varve.api.export.AttachDisk;
import io.varve.api.export.ExportOperations;
import io.varve.api.migration.MigrationOperations;
import io.varve.api.relocate.MoveDisk;
import io.varve.api.relocate.MoveVm;
import io.varve.api.relocate.RelocateOperations;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.engine.view.Internals;
import io.varve.ops.OperationContext;
import io.varve.ops.OpsBed;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.json.RecordFields;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.Proxy;
import java.lang.reflect.RecordComponent;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A host with the pools `shared` and `own` has lost its quorum.
class QuorumTest {
  /// The audited operations that the router does not refuse.
  private static final List<String> EXCEPTIONS =
      List.of(
          // They only read the pool.
          "checkDisk",
          "copyFiles",
          "exportDisk",
          "exportSnapshot",
          "previewApply",
          "previewRevert",
          // They change only this home.
          "acceptRestore",
          "cancelRun",
          "detachWord",
          "forgetPool",
          "removeHook",
          "scheduleVerification",
          "setHook",
          "testHook",
          "unscheduleVerification",
          // They use only this home and a backup repository.
          "addRepository",
          "checkBackups",
          "lockRepository",
          // Their handlers require the quorum.
          "backUpHost",
          "createPool",
          "createToken",
          "keepUp",
          "revokeToken",
          "sharePool",
          "unprotectHost",
          "unsharePool",
          // Its handler refuses on any host of a cluster.
          "protectHost");

  private static final UUID ID = new UUID(1, 1);

  @TempDir Path folder;
  private OpsBed bed;
  private Cluster cluster;
  private OperationContext context;

  @BeforeEach
  void loseQuorum() throws IOException {
    Path file = folder.resolve("home").resolve("cluster/id");
    Files.createDirectories(file.getParent());
    Files.writeString(file, ID + "\n");
    ClusterView view = new ClusterView(List.of(), Problem.of(503, "no-quorum", "no quorum", null));
    cluster =
        (Cluster)
            Proxy.newProxyInstance(
                Cluster.class.getClassLoader(),
                new Class<?>[] {Cluster.class},
                (_, method, _) -> method.getReturnType() == UUID.class ? ID : view);
    bed = new OpsBed(folder, InstantSource.system(), () -> Optional.of(cluster));
    bed.pool("shared", "a");
    bed.pool("own", "b", "shared");
    Internals.of(bed.varve()).sharedPools().share("shared", true);

    // Only a server has a handler for this operation.
    bed.dispatcher()
        .handlers()
        .add(
            MigrationOperations.LIST,
            (_, given) -> {
              context = given;
              return null;
            });
    bed.call(MigrationOperations.LIST, request(MigrationOperations.LIST.requestType()));
  }

  @AfterEach
  void close() {
    bed.close();
  }

  /// A request for `shared/a`.
  private <Q extends Record> Q request(Class<Q> type) {
    RecordComponent[] fields = type.getRecordComponents();
    try {
      return type.getConstructor(
              Arrays.stream(fields).map(RecordComponent::getType).toArray(Class<?>[]::new))
          .newInstance(Arrays.stream(fields).map(this::value).toArray());
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException(e);
    }
  }

  private Object value(RecordComponent field) {
    String name = field.getName();
    return switch (field.getType().getSimpleName()) {
      case "boolean" -> name.equals("fix");
      case "int", "long" -> 0;
      case "List" -> List.of();
      case "String" ->
          switch (name) {
            case "pool" -> "shared";
            case "folder" -> folder.resolve("shared").toString();
            default -> RecordFields.isOptional(field) ? null : "a";
          };
      default -> null;
    };
  }

  private <Q extends Record> boolean runs(Operation<Q, ?> operation) {
    return runs(operation, request(operation.requestType()));
  }

  /// Routes a request to a handler that does nothing.
  private <Q extends Record, R> boolean runs(Operation<Q, R> operation, Q request) {
    try {
      new Router(cluster, context, "test").run(operation, request, (_, _) -> null);
      return true;
    } catch (ApiException e) {
      assertThat(e.problem().code()).isEqualTo("no-quorum");
      return false;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Test
  void everyChangeOfASharedPoolIsRefusedAndEveryReadRuns() {
    Map<Boolean, List<Operation<?, ?>>> byChange =
        bed.dispatcher().operations().stream()
            .collect(
                Collectors.partitioningBy(each -> each.audited() && !each.method().equals("GET")));

    assertThat(byChange.get(true).stream().filter(each -> runs(each)).map(Operation::id))
        .containsExactlyInAnyOrderElementsOf(EXCEPTIONS);
    assertThat(byChange.get(false)).allMatch(each -> runs(each));
  }

  private boolean sends(String what, String to) {
    return runs(CopyOperations.SEND, new SendDisks(what, to, false, false, null, false, false));
  }

  @Test
  void aSharedDestinationNeedsTheQuorum() {
    assertThat(sends("own/b", "shared")).isFalse();
    assertThat(runs(RelocateOperations.MOVE_DISK, new MoveDisk("own", "b", "shared", false, false)))
        .isFalse();
  }

  @Test
  void aDiskDoesNotHideThePoolOfTheSameName() {
    assertThat(sends("pool:shared", "own")).isFalse();
  }

  @Test
  void aVmWhoseDisksAreUnknownNeedsTheQuorum() {
    String server = "serve:" + folder.resolve("absent.sock");
    bed.varve().vms().add("shop", server + "#shared/a");

    assertThat(sends("shop", "own")).isFalse();
    assertThat(runs(RelocateOperations.MOVE_VM, new MoveVm("shop", "own", false, false))).isFalse();
  }

  @Test
  void previewsAndChangesOfOtherPoolsRun() {
    assertThat(runs(RelocateOperations.MOVE_DISK, new MoveDisk("shared", "a", "own", false, true)))
        .isTrue();
    assertThat(runs(DoctorOperations.EXAMINE_POOL, new ExaminePool("shared", false, false)))
        .isTrue();
    assertThat(sends("own/b", "own/c")).isTrue();
    assertThat(runs(ExportOperations.ATTACH, new AttachDisk("own/b", null, false, false))).isTrue();
  }

  @Test
  void upkeepDoesNotReplicateIntoASharedPool() {
    bed.varve().copies().follow("own/b", "shared", true);

    assertThat(bed.call(ScheduleOperations.UPKEEP, new RunUpkeep("own", false)).ok()).isFalse();
    assertThat(bed.varve().disks().list("shared")).hasSize(1);
  }
}
