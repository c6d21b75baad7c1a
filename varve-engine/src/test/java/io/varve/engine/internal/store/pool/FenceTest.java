// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.EngineConfig;
import io.varve.engine.ProblemCode;
import io.varve.engine.StepHook;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.QuorumProfile;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.ffi.OpenFlag;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Each operation of a fence, while its lock is held and after it is lost.
class FenceTest {
  private static final UUID FAMILY = new UUID(1, 1);
  private static final UUID OTHER = new UUID(2, 2);
  private static final LockScope SCOPE = LockScope.family(FAMILY, true);

  private final class Positions implements StepHook, Fence.Observer {
    @Override
    public void before(String verb, String step) {}

    @Override
    public void unchecked(String position) {
      positions.add(position);
    }
  }

  @TempDir Path root;
  private final List<String> positions = new ArrayList<>();
  private final List<Fence> entered = new ArrayList<>();
  private boolean held = true;
  private PoolDirectory poolDir;
  private Path file;
  private Path other;
  private Path absent;

  @BeforeEach
  void createPool() throws IOException {
    poolDir = TestPools.poolDir(root);
    Files.createDirectory(poolDir.folder());
    TestPools.write(new PoolFile(poolDir.row().id(), "p", true), root);
    file = Files.writeString(poolDir.file("file.qcow2"), "file");
    other = Files.writeString(poolDir.file("other.qcow2"), "other");
    absent = poolDir.file("absent.qcow2");
  }

  @AfterEach
  void release() {
    entered.reversed().forEach(Fence::close);
  }

  private Fence enter(PoolDirectory pool, LockScope scope, Fence.Lock lock) throws IOException {
    EngineConfig config = EngineConfig.of(root, new MemoryCatalog()).withSteps(new Positions());
    entered.add(Fence.enter(pool, scope, lock, config));
    return entered.getLast();
  }

  private Fence enter(LockScope scope) throws IOException {
    return enter(poolDir, scope, () -> held);
  }

  private PoolDirectory external() {
    return new PoolDirectory(
        new PoolRow(OTHER, "x", root.toString(), PoolKind.EXTERNAL, QuorumProfile.QUORUM, 0));
  }

  private static void assertFails(ProblemCode code, ThrowingCallable call) {
    assertThatThrownBy(call)
        .isInstanceOfSatisfying(VarveException.class, e -> assertThat(e.code()).isEqualTo(code));
  }

  private static String mode(Path path) throws IOException {
    return PosixFilePermissions.toString(Files.getPosixFilePermissions(path));
  }

  private void change(Fence fence, String operation) throws IOException {
    switch (operation) {
      case "write" -> fence.write(file, new byte[1]);
      case "publish" -> fence.publish(file);
      case "delete" -> fence.delete(file);
      case "deleteFolder" -> fence.deleteFolder(poolDir.folder());
      case "replace" -> fence.replace(other, file);
      case "addName" -> fence.addName(file, absent);
      case "createPrivateFolder" -> fence.createPrivateFolder(absent);
      case "renameOwnFolder" -> Fence.renameOwnFolder(file, absent);
      case "setWritable" -> Fence.setWritable(file, false);
      case "setMode" -> Fence.setMode(file, PosixFilePermissions.fromString("r--------"));
      case "openForWriting" -> Fence.openForWriting(file, LockMode.WRITER).close();
      case "enter" -> enter(poolDir, LockScope.LOG, () -> true);
      default -> throw new IllegalArgumentException(operation);
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "write",
        "publish",
        "delete",
        "deleteFolder",
        "replace",
        "addName",
        "createPrivateFolder",
        "renameOwnFolder",
        "setWritable",
        "setMode",
        "openForWriting",
        "enter"
      })
  void aFormerHolderChangesNothing(String operation) throws IOException {
    Fence stale = enter(SCOPE);
    stale.createStaged(file, LockMode.NONE).close();
    enter(poolDir, SCOPE, () -> true).close();
    held = false;

    assertFails(ProblemCode.LOCK_LOST, () -> change(stale, operation));

    assertThat(LayerFiles.list(poolDir.folder())).containsExactlyInAnyOrder(file, other);
    assertThat(file).hasContent("file");
    assertThat(mode(file)).startsWith("rw");
    assertThat(ImageUse.of(file).written()).isFalse();
  }

  /// Its successor has not seen that folder, and so has not removed it.
  @Test
  void aWorkFolderThatIsCreatedAfterTheLossIsNotUsed() throws IOException {
    Fence stale = enter(SCOPE);
    held = false;

    assertFails(ProblemCode.LOCK_LOST, () -> stale.delete(file));
    assertThat(file).exists();
    assertThat(WorkFolder.conflicting(poolDir, SCOPE)).isEmpty();
  }

  @Test
  void aLockThatIsLostAtOnceLeavesTheWorkOfItsSuccessor() throws IOException {
    Path staged = Files.createFile(enter(SCOPE).staged(file));

    assertFails(
        ProblemCode.LOCK_LOST,
        () ->
            enter(
                poolDir,
                SCOPE,
                () -> {
                  throw new IOException("evicted");
                }));
    assertThat(staged).exists();
  }

  @Test
  void aLossEndsAllChangesOfTheCallEvenIfTheLockSeemsToReturn() throws IOException {
    Fence outer = enter(poolDir, SCOPE, () -> true);
    outer.staged(file);
    EngineCall.run(() -> {
      Fence inner = enter(LockScope.family(OTHER, true));
      held = false;
      inner.close();

      assertFails(ProblemCode.LOCK_LOST, Fence::confirmHeld);
      assertFails(ProblemCode.LOCK_LOST, () -> outer.delete(file));
      return true;
    });
    assertThat(file).exists();
  }

  @Test
  void theLossOfTheLogsLockIsRecordedIfNoOtherLockCouldNoticeIt() throws IOException {
    EngineCall.run(() -> {
      Fence log = enter(LockScope.LOG);
      held = false;
      log.close();

      assertFails(ProblemCode.LOCK_LOST, Fence::confirmHeld);
      return true;
    });
  }

  @Test
  void aDescriptorThatCannotLockHasLostItsLocks() throws IOException {
    try (Fd own = Fd.open(file, 0, OpenFlag.WRITE);
        Fd rival = Fd.open(file, 0, OpenFlag.WRITE)) {
      assertThat(new FileLocks(rival).tryExclusive(Fence.CONFIRMATION_BYTE, 1)).isTrue();

      assertThat(Fence.stillLocks(own)).isFalse();
      assertThat(Fence.stillLocks(rival)).isTrue();
    }
  }

  @Test
  void aTransactionOnTheCatalogConfirmsOnlyTheLocksOfExternalStorage() throws IOException {
    enter(SCOPE);
    held = false;
    Fence.confirmExternal();
    release();
    enter(external(), SCOPE, () -> false);

    assertFails(ProblemCode.LOCK_LOST, Fence::confirmExternal);
  }

  @Test
  void anActionInheritsTheLocksOfTheThreadThatMadeIt() throws IOException {
    Fence.Action unlocked = Fence.inheriting(() -> positions.add("held " + Fence.isHeld(poolDir)));
    Fence fence = enter(SCOPE);
    Fence.Action locked = Fence.inheriting(Fence::confirmHeld);
    unlocked.run();
    assertThat(positions).containsExactly("held false");
    assertThat(Fence.isHeld(poolDir)).isTrue();

    fence.close();
    held = false;
    assertFails(ProblemCode.LOCK_LOST, locked::run);
  }

  @Test
  void aLockPermitsChangesOnlyInItsPoolAndFamily() throws IOException {
    Fence shared = enter(LockScope.family(OTHER, false));
    assertThatIllegalStateException().isThrownBy(() -> shared.delete(file));
    assertThatIllegalStateException().isThrownBy(() -> Fence.current(poolDir));

    Fence fence = enter(SCOPE);
    assertThat(Fence.of(poolDir, FAMILY)).isSameAs(fence).isSameAs(Fence.current(poolDir));
    assertThatIllegalStateException().isThrownBy(() -> Fence.of(poolDir, OTHER));
    assertThat(Fence.isHeld(poolDir, FAMILY)).isTrue();
    assertThat(Fence.isHeld(poolDir, OTHER)).isFalse();
    assertThat(Fence.isPoolHeld(poolDir)).isFalse();

    Fence whole = enter(LockScope.POOL);
    assertThat(Fence.of(poolDir, OTHER)).isSameAs(whole);
    assertThat(Fence.isPoolHeld(poolDir)).isTrue();
    for (PoolDirectory elsewhere : List.of(external(), TestPools.poolDir(root.resolve("copy")))) {
      assertThat(Fence.isHeld(elsewhere)).isFalse();
      assertThatIllegalStateException().isThrownBy(() -> Fence.of(elsewhere, FAMILY));
    }
  }

  @Test
  void aLockExcludesTheSameOneAndThoseOfItsPoolOrFamilies() {
    List<LockScope> all =
        List.of(LockScope.POOL, SCOPE, LockScope.family(OTHER, true), LockScope.job(FAMILY));

    assertThat(all)
        .filteredOn(each -> LockScope.POOL.excludes(each.name()))
        .isEqualTo(all.subList(0, 3));
    assertThat(all).filteredOn(each -> SCOPE.excludes(each.name())).isEqualTo(all.subList(0, 2));
    assertThat(all)
        .filteredOn(each -> all.getLast().excludes(each.name()))
        .containsExactly(all.getLast());
  }

  /// The tests of stale writers suspend an operation at these positions.
  @Test
  void everyUncheckedPositionIsObserved() throws IOException {
    enter(SCOPE).replace(other, file);

    assertThat(positions).containsExactly("confirmed", "link", "replace", "delete");
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aHolderCreatesMovesAndDeletesFiles(boolean virtual) throws IOException {
    Fence fence = enter(virtual ? poolDir : external(), SCOPE, () -> true);
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-r-----"));
    fence.write(file, "new".getBytes(StandardCharsets.UTF_8));
    assertThat(mode(file)).isEqualTo("rw-r-----");

    fence.move(file, other);
    assertThat(other).hasContent("new");
    assertThat(fence.delete(file)).isFalse();
    assertThat(fence.delete(other)).isTrue();

    fence.createPrivateFolder(absent);
    assertThat(mode(absent)).isEqualTo("rwx------");
    Files.createFile(absent.resolve("inside"));
    assertThatThrownBy(() -> fence.delete(absent)).isExactlyInstanceOf(FileSystemException.class);
    fence.deleteFolder(absent);
    assertThat(poolDir.folder()).isEmptyDirectory();
  }

  @Test
  void aNewFileNeverReplacesAnother() throws IOException {
    Fence fence = enter(SCOPE);
    Files.writeString(fence.staged(file), "staged");
    assertThatThrownBy(() -> fence.publishNew(file)).isInstanceOf(FileAlreadyExistsException.class);
    assertThat(file).hasContent("file");

    Files.writeString(fence.staged(absent), "staged");
    fence.publishNew(absent);
    assertThat(absent).hasContent("staged");
    assertThat(fence.staged(absent)).doesNotExist();
  }

  /// No file system links a directory.
  @Test
  void withoutHardLinksNothingIsReplacedOrRenamedUnconfirmed() throws IOException {
    Fence fence = enter(SCOPE);
    Path folder = Files.createDirectory(poolDir.file("folder"));
    assertThat(fence.addName(folder, absent)).isFalse();

    Files.createDirectory(fence.staged(absent));
    fence.publishNew(absent);
    assertThat(absent).isDirectory();

    held = false;
    assertFails(ProblemCode.LOCK_LOST, () -> fence.replace(folder, absent));
    assertThat(folder).exists();
  }

  /// A path that leads through its own last entry. After that entry has changed, a flush of its
  /// directory fails, which proves that the flush was attempted.
  private Path throughItself(String name) throws IOException {
    return Files.createSymbolicLink(poolDir.file(name), Path.of(".")).resolve(name);
  }

  @Test
  void aNewNameIsFlushedBeforeTheOldOneIsRemoved() throws IOException {
    Fence fence = enter(SCOPE);
    Path written = throughItself("written");
    Path replaced = throughItself("replaced");
    Path moved = throughItself("moved");

    assertThatIOException().isThrownBy(() -> fence.write(written, new byte[0], _ -> {}));
    assertThat(poolDir.file("written")).isEmptyFile();

    assertThatIOException().isThrownBy(() -> fence.replace(file, replaced));
    assertThat(Fence.isSameFile(file, poolDir.file("replaced"))).isTrue();

    assertThatIOException().isThrownBy(() -> fence.move(moved, absent));
    assertThat(absent).isSymbolicLink();
    assertThat(poolDir.file("moved")).doesNotExist();
  }

  @Test
  void aFileThatIsUsedInPlaceEndsWithTheLock() throws IOException {
    Fence fence = enter(SCOPE);
    Files.writeString(fence.staged(file), "staged");
    Path used = fence.useInPlace(file);
    assertThat(used).hasFileName("file.qcow2").hasContent("staged");

    fence.close();
    assertThat(used).doesNotExist();
    assertThat(file).hasContent("file");
  }

  @Test
  void aStagedFileStartsEmptyAndIsDiscardedWithThatOfAnEarlierRelease() throws IOException {
    Fence fence = enter(SCOPE);
    Path staged = Files.writeString(fence.staged(file), "left over");
    fence.createStaged(file, LockMode.NONE).close();
    assertThat(staged).isEmptyFile();

    Path earlier = Files.createFile(poolDir.file("file.qcow2.new"));
    fence.discardStaged(file);
    assertThat(List.of(staged, earlier)).noneMatch(Files::exists);
    assertThat(file).hasContent("file");
  }

  @Test
  void aReplaceThatIsRepeatedKeepsTheFile() throws IOException {
    Fence fence = enter(SCOPE);
    Files.createLink(absent, file);
    fence.replace(file, absent);
    assertThat(file).doesNotExist();

    assertThatThrownBy(() -> fence.replace(file, absent)).isInstanceOf(NoSuchFileException.class);
    assertThat(absent).hasContent("file");
  }

  @Test
  void theLastNameOfAnImageIsDeletedOnlyByItsWriter() throws IOException {
    Fence fence = enter(SCOPE);
    assertThat(fence.addName(file, absent)).isTrue();
    try (FileStorage writer = Fence.openForWriting(file, LockMode.WRITER)) {
      assertThat(fence.delete(absent)).isTrue();
      assertFails(ProblemCode.BUSY, () -> fence.delete(file));

      fence.deleteClaimed(writer);
      assertThat(file).doesNotExist();
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"write", "delete", "replace"})
  void aLayerWithAReaderIsRetainedWhenItLosesItsName(String operation) throws IOException {
    Files.createDirectory(root.resolve(RetainedLayers.FOLDER));
    try (FileStorage _ = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.SHARED_READER)) {
      change(enter(SCOPE), operation);
    }

    assertThat(RetainedLayers.list(poolDir)).hasSize(1);
    assertThat(RetainedLayers.list(poolDir).getFirst()).hasContent("file");
  }

  @ParameterizedTest
  @CsvSource({
    "rwxrwx---, r--r-----, rw-rw----",
    "rwxrwx---, r--------, rw-------",
    "rwxr-x---, r--r-----, rw-r-----"
  })
  void aGroupGetsWritePermissionOnlyIfItSharesThePoolAndReadsTheFile(
      String folder, String frozen, String thawed) throws IOException {
    Files.setPosixFilePermissions(poolDir.folder(), PosixFilePermissions.fromString(folder));
    Fence.setMode(file, PosixFilePermissions.fromString(frozen));

    Fence.setWritable(file, true);
    assertThat(mode(file)).isEqualTo(thawed);
    Fence.setWritable(file, false);
    assertThat(mode(file)).isEqualTo(frozen);
  }
}
