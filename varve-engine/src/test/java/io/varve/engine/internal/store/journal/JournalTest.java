// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.BusyException;
import io.varve.engine.EngineConfig;
import io.varve.engine.ProblemCode;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LocalIntents;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.model.PoolSpec;
import io.varve.image.CorruptImageException;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Which intents are recovered, when, and with which arguments. Each disk is its own family.
class JournalTest {
  private static final UUID A = new UUID(1, 2);
  private static final UUID B = new UUID(1, 4);

  private enum Trait {
    MAKES_FAMILY,
    REACHES_OUT,
    LOCKS_OTHERS,
    ALL_DISKS,
    WAITS
  }

  private final class Operation implements JournaledOperation {
    @Override
    public String name() {
      return "test";
    }

    @Override
    public boolean makesFamily() {
      return traits.contains(Trait.MAKES_FAMILY);
    }

    @Override
    public boolean reachesOut() {
      return traits.contains(Trait.REACHES_OUT);
    }

    @Override
    public boolean locksOtherFamilies() {
      return traits.contains(Trait.LOCKS_OTHERS);
    }

    @Override
    public boolean recoversAllDisks() {
      return traits.contains(Trait.ALL_DISKS);
    }

    @Override
    public boolean waitsForItsOwn() {
      return traits.contains(Trait.WAITS);
    }

    @Override
    public void recover(PoolDirectory pool, Intent intent, boolean crashed) throws IOException {
      beforeRecovery.run();
      recovered.add(new Recovery(intent, crashed));
      context.write(tx -> tx.deleteIntent(intent.id()));
    }
  }

  private record Recovery(Intent intent, boolean crashed) {}

  @TempDir(factory = MemoryFolder.class)
  Path root;

  private final Set<Trait> traits = new HashSet<>();
  private final List<Recovery> recovered = new ArrayList<>();
  private final Operation operation = new Operation();
  private Fence.Action beforeRecovery = () -> {};
  private Varve varve;
  private Context context;
  private PoolDirectory poolDir;
  private Journal journal;

  @BeforeEach
  void open() throws IOException {
    EngineConfig config =
        EngineConfig.of(Files.createDirectory(root.resolve("home")), new MemoryCatalog());
    varve = Varve.open(config);
    varve.pools().create(PoolSpec.virtual("p", root.resolve("pool")));
    context = MetadataLogs.context(config);
    poolDir = new PoolDirectory(context.read(tx -> tx.pool("p")).orElseThrow());
    journal = new Journal(context);
    journal.register(operation);
  }

  @AfterEach
  void close() {
    varve.close();
  }

  private Journal.Part part(UUID disk, Args args) {
    return new Journal.Part(poolDir, disk, args.with("disk", disk));
  }

  private void interrupt(UUID disk, Args args) throws IOException {
    journal.leave(operation, part(disk, args));
  }

  private static Args onVm(String name) {
    return new Args().with("vm", name);
  }

  private List<IntentRow> intents() {
    return context.read(tx -> tx.intents(poolDir.row().id()));
  }

  private List<UUID> pending() {
    return intents().stream().map(IntentRow::family).toList();
  }

  private LocalIntents home() {
    return new LocalIntents(context.config().home());
  }

  private static void assertFails(ProblemCode code, ThrowingCallable call) {
    assertThatThrownBy(call)
        .isInstanceOfSatisfying(VarveException.class, e -> assertThat(e.code()).isEqualTo(code));
  }

  /// The subjects that a call reports as having an unfinished operation.
  private static List<Object> unfinishedAfter(Fence.Action call) {
    return Problems.guard(() -> {
      call.run();
      return List.<Object>of(A, B, "shop").stream()
          .filter(subject -> EngineCall.unfinished(subject) != null)
          .toList();
    });
  }

  private void runAndFail(Fence.Action work) throws IOException {
    journal.run(
        operation,
        List.of(part(A, new Args()), part(B, new Args())),
        _ -> {
          work.run();
          throw new BusyException(ProblemCode.CONFLICT, "failed", "");
        });
  }

  @Test
  void allIntentsAreStoredBeforeTheWorkBegins() throws IOException {
    List<UUID> stored =
        journal.run(operation, List.of(part(A, onVm("shop")), part(B, new Args())), _ -> pending());

    assertThat(stored).containsExactlyInAnyOrder(A, B);
    for (IntentRow row : intents()) {
      assertThat(home().args(row.id())).isNull();
    }
  }

  @Test
  void aFailureIsRecoveredAtOnceOnEveryDisk() {
    assertFails(ProblemCode.CONFLICT, () -> runAndFail(() -> {}));

    assertThat(recovered).hasSize(2).noneMatch(Recovery::crashed);
    assertThat(pending()).isEmpty();
  }

  @Test
  void aRecoveryThatFailsLeavesTheIntents() {
    IOException cause = new IOException("no space");
    beforeRecovery =
        () -> {
          throw cause;
        };

    assertThatThrownBy(() -> runAndFail(() -> {})).hasSuppressedException(cause);
    assertThat(pending()).containsExactlyInAnyOrder(A, B);
    assertThat(journal.hasIntents(poolDir, A)).isTrue();
    assertThat(journal.hasIntents(poolDir, new UUID(0, 0))).isFalse();
  }

  @Test
  void aProcessThatLostItsLockRecoversNothing() throws IOException {
    AtomicBoolean held = new AtomicBoolean(true);
    try (Fence _ = context.locks().fenceLog(poolDir, held::get)) {
      assertFails(ProblemCode.LOCK_LOST, () -> runAndFail(() -> held.set(false)));
    }

    assertThat(recovered).isEmpty();
    assertThat(pending()).hasSize(2);
  }

  @Test
  void anEntryIsRecoveredOnceAndNotInPlaceOfAnother() throws IOException {
    interrupt(A, new Args());
    IntentRow first = intents().getFirst();
    journal.recover(poolDir, first);
    interrupt(A, new Args());
    journal.recover(poolDir, first);

    assertThat(recovered).singleElement().matches(Recovery::crashed);
    assertThat(pending()).containsExactly(A);
  }

  @Test
  void aPathOutsideThePoolComesFromTheHome() throws IOException {
    traits.add(Trait.REACHES_OUT);
    interrupt(A, new Args().with("file", "mine"));
    IntentRow row = intents().getFirst();
    context.write(tx -> {
      tx.deleteIntent(row.id());
      tx.insert(row.withArgs(new Args().with("file", "forged").encode()));
    });

    journal.recover(poolDir, A);

    assertThat(recovered.getFirst().intent().args().text("file")).isEqualTo("mine");
    assertThat(home().args(row.id())).isNull();
  }

  @Test
  void anotherHomesOperationOutsideThePoolIsNotRecovered() throws IOException {
    traits.add(Trait.REACHES_OUT);
    interrupt(A, new Args());
    home().forget(intents().getFirst().id());

    assertFails(ProblemCode.BUSY, () -> journal.recover(poolDir, A));
    assertThat(unfinishedAfter(() -> journal.recoverAll(poolDir))).containsExactly(A);
    assertThat(recovered).isEmpty();
  }

  @Test
  void anotherHomesVmIsNotTakenForOneOfTheSameName() throws IOException {
    interrupt(B, onVm("shop"));
    home().forget(intents().getFirst().id());
    interrupt(A, onVm("shop"));

    journal.recover(poolDir, A);
    journal.recover(poolDir, B);

    assertThat(recovered)
        .extracting(each -> each.intent().args().text("vm").equals("shop"))
        .containsExactly(true, false);
  }

  @Test
  void anUnknownOrInvalidEntryStays() throws IOException {
    interrupt(A, new Args());
    assertFails(ProblemCode.CATALOG, () -> new Journal(context).recover(poolDir, A));

    beforeRecovery = () -> new Args().text("missing");
    assertFails(ProblemCode.CATALOG, () -> journal.recover(poolDir, A));
    assertThat(pending()).containsExactly(A);
  }

  @Test
  void aRunningOperationIsNeitherRecoveredNorReported() throws IOException {
    traits.add(Trait.MAKES_FAMILY);
    interrupt(A, onVm("shop"));
    try (PoolLocks.Held _ = context.locks().exclusive(poolDir, A)) {
      journal.recoverUnborn(poolDir);
      journal.recoverAll(poolDir);
      assertThat(unfinishedAfter(() -> journal.settle(poolDir, "shop", Set.of()))).isEmpty();
    }
    assertThat(unfinishedAfter(() -> journal.mark(poolDir))).containsExactly(A, "shop");
    assertThat(recovered).isEmpty();

    journal.recoverUnborn(poolDir);
    assertThat(pending()).isEmpty();
  }

  @Test
  void aDamagedFileBlocksOnlyItsOwnRecovery() throws IOException {
    interrupt(A, new Args());
    journal.recoverUnborn(poolDir);
    beforeRecovery =
        () -> {
          throw new CorruptImageException("damaged");
        };
    assertThat(unfinishedAfter(() -> journal.recoverAll(poolDir))).containsExactly(A);

    beforeRecovery = () -> {};
    journal.recoverAll(poolDir);
    assertThat(pending()).isEmpty();
  }

  @Test
  void aVmIsSettledByItsNameOrItsLayers() throws IOException {
    UUID layer = new UUID(3, 3);
    interrupt(A, onVm("shop"));
    interrupt(B, onVm("web").with("layer", layer));

    assertThat(unfinishedAfter(() -> journal.settle(poolDir, "shop", Set.of(new UUID(4, 4)))))
        .contains(B);
    assertThat(pending()).containsExactly(B);
    journal.settle(poolDir, "shop", Set.of(layer));
    assertThat(pending()).isEmpty();
  }

  @Test
  void aDeferredOperationWaitsForACallThatNamesItsDiskOrItsVm() throws IOException {
    traits.add(Trait.WAITS);
    for (Object subject : List.of(A, "shop")) {
      interrupt(A, onVm("shop"));
      journal.recover(poolDir, A, Set.of(B, "web"));
      assertThat(pending()).containsExactly(A);
      journal.recover(poolDir, A, Set.of(subject));
      assertThat(pending()).isEmpty();
    }
  }

  @Test
  void anOperationThatLocksOtherFamiliesIsNotRecoveredUnderThePoolsLock() throws IOException {
    interrupt(A, new Args());
    assertThat(journal.locksOtherFamilies(intents().getFirst())).isFalse();
    traits.add(Trait.LOCKS_OTHERS);
    assertThat(journal.locksOtherFamilies(intents().getFirst())).isTrue();
    try (PoolLocks.Held _ = context.locks().wholePool(poolDir)) {
      assertFails(ProblemCode.BUSY, () -> journal.recover(poolDir, A));
    }

    journal.recover(poolDir, A);
    assertThat(pending()).isEmpty();
  }

  @Test
  void theOtherDisksOfAGroupAreRecoveredUnlessTheyAreLocked() throws IOException {
    traits.add(Trait.ALL_DISKS);
    UUID locked = new UUID(1, 8);
    UUID unrelated = new UUID(1, 16);
    for (UUID disk : List.of(A, B, locked, unrelated)) {
      interrupt(disk, new Args().with("group", disk.equals(unrelated) ? "other" : "one"));
    }
    try (PoolLocks.Held _ = context.locks().exclusive(poolDir, locked)) {
      journal.recover(poolDir, A);
    }

    assertThat(pending()).containsExactlyInAnyOrder(locked, unrelated);
  }

  @Test
  void aPoolThatIsNotMountedIsNeitherRecoveredNorJudged() throws IOException {
    traits.add(Trait.ALL_DISKS);
    Path mount = Files.createDirectory(root.resolve("mount"));
    varve.pools().create(PoolSpec.external("x", mount));
    PoolDirectory external = new PoolDirectory(context.read(tx -> tx.pool("x")).orElseThrow());
    interrupt(A, new Args().with("group", "one"));
    journal.leave(operation, new Journal.Part(external, B, new Args().with("group", "one")));
    IntentGroup group = new IntentGroup(context, Intent.of(intents().getFirst()));
    Files.delete(mount);

    assertFails(ProblemCode.POOL_GONE, () -> group.goesForward(_ -> false));
    journal.recover(poolDir, A);
    assertThat(journal.hasIntents(external, B)).isTrue();

    Files.createDirectory(mount);
    journal.recover(external, B);
    assertThat(recovered).extracting(each -> each.intent().family()).containsExactly(A, B);
  }

  @Test
  void theFirstDecisionOfAGroupHoldsForAllItsDisks() throws IOException {
    for (boolean forward : List.of(true, false)) {
      interrupt(A, new Args().with("group", "one"));
      interrupt(B, new Args().with("group", "one"));
      IntentGroup group = new IntentGroup(context, Intent.of(intents().getFirst()));
      assertThat(group.other("two").left()).isEmpty();

      assertThat(group.goesForward(_ -> forward)).isEqualTo(forward);
      journal.recover(poolDir, A);
      assertThat(group.goesForward(_ -> !forward)).isEqualTo(forward);
      journal.recover(poolDir, B);
    }
  }

  @Test
  void aDecisionDoesNotBringBackAnIntentThatWasRecoveredMeanwhile() throws IOException {
    interrupt(A, new Args().with("group", "one"));
    interrupt(A, new Args().with("group", "one"));
    IntentRow first = intents().getFirst();

    new IntentGroup(context, Intent.of(first))
        .decide(
            true,
            left -> {
              journal.recover(poolDir, first);
              return left.args();
            });

    assertThat(intents()).singleElement().matches(row -> !row.id().equals(first.id()));
  }
}
