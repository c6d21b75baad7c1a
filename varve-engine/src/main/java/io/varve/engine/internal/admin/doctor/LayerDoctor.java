// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PendingWrites;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.engine.model.DoctorReport.Kind;
import io.varve.engine.model.DoctorSpec;
import io.varve.image.BackingReference;
import io.varve.image.CorruptImageException;
import io.varve.image.ImageInUseException;
import io.varve.image.UnreplayedWritesException;
import io.varve.image.WrongFormatException;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.check.CheckReport;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.qcow2.check.RepairMode;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Checks each layer file of a pool, and the backing references between them.
final class LayerDoctor {
  private static final String TAKE_IN =
      "If a registered libvirt VM uses it, run 'varve vm take-in VM'. ";

  private final Context context;
  private final PoolDirectory poolDir;
  private final DoctorSpec spec;
  private final Findings findings;
  private final SetAside aside;
  private final Map<UUID, FoundLayer> found = new LinkedHashMap<>();
  private int checked;

  LayerDoctor(
      Context context, PoolDirectory poolDir, DoctorSpec spec, Findings findings, SetAside aside) {
    this.context = context;
    this.poolDir = poolDir;
    this.spec = spec;
    this.findings = findings;
    this.aside = aside;
  }

  /// The layers whose identity matches their file name, by ID.
  Map<UUID, FoundLayer> found() {
    return found;
  }

  int looked() {
    return checked;
  }

  void run() throws IOException {
    if (poolDir.virtual()) {
      for (Path file : LayerFiles.list(poolDir.folder())) {
        checkFile(file);
      }
      bases();
      return;
    }
    // Other files on external storage do not belong to Varve.
    for (LayerRow row : context.read(tx -> tx.layersOfPool(poolDir.row().id()))) {
      Path file = poolDir.file(row);
      if (Files.exists(file)) {
        image(file, file.toString());
      }
    }
  }

  private static boolean isOverlay(Path file) {
    try (Qcow2Layer image = LayerFiles.openToInspect(file)) {
      return image.backing().isPresent();
    } catch (IOException _) {
      return false;
    }
  }

  private void checkFile(Path file) {
    String name = String.valueOf(file.getFileName());
    if (name.endsWith(PoolDirectory.UNFINISHED)) {
      findings.mend(
          Kind.UNFINISHED,
          file,
          "it is incomplete, and no operation refers to it",
          "move it to " + SetAside.FOLDER,
          () -> aside.take(file));
    } else if (Files.isRegularFile(file) && name.endsWith(PoolDirectory.SUFFIX)) {
      image(file, name);
    } else if (isOverlay(file)) {
      findings.report(
          Kind.STRAY_FILE,
          file,
          "another program created it as an overlay of a layer, as 'virsh snapshot-create' does; it"
              + " may contain a VM's newest data",
          TAKE_IN
              + "Otherwise shut that VM down, convert the file to a standalone image, and import"
              + " that: qemu-img convert -f qcow2 -O qcow2 "
              + ShellWord.of(file)
              + " NEW.qcow2. Then move it out of the pool.");
    } else {
      findings.report(Kind.STRAY_FILE, file, "it is not a layer", "Move it out of the pool.");
    }
  }

  private void image(Path file, String storedName) {
    checked++;
    try {
      FoundLayer layer = read(file, storedName);
      if (layer != null && isInPlace(layer, file)) {
        found.put(layer.id(), layer);
        mode(layer);
        writes(layer);
        health(file, layer);
      }
    } catch (WrongFormatException e) {
      findings.report(
          Kind.STRAY_FILE,
          file,
          "it is not a qcow2 image: " + e.getMessage(),
          "Move it out of the pool; if it was a layer, restore it from a backup.");
    } catch (IOException e) {
      findings.report(
          Kind.UNREADABLE,
          file,
          "it cannot be read: " + e.getMessage(),
          "Repair it (qemu-img check -r all, on a copy first), or restore it from a backup.");
    }
  }

  /// Returns null for a foreign image, or if the backing file contradicts the identity.
  private @Nullable FoundLayer read(Path file, String storedName) throws IOException {
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      VarveIdentity own = layer.identity().orElse(null);
      if (own == null) {
        findings.report(
            Kind.FOREIGN_LAYER,
            file,
            "it has no Varve identity; another program created it",
            poolDir.virtual()
                ? TAKE_IN
                    + "For a domain that virt-clone made, run 'varve vm adopt DOMAIN'. Otherwise"
                    + " move it out of the pool and import it. If it is backed by a layer of the"
                    + " pool, first convert it to a standalone image (qemu-img convert)."
                : "Restore the disk's own file, or register this one.");
        return null;
      }
      String parent = own.parentId() == null ? null : PoolDirectory.fileName(own.parentId());
      String named = layer.backing().map(BackingReference::name).orElse(null);
      if (poolDir.virtual() && !Objects.equals(parent, named)) {
        findings.report(
            Kind.WRONG_BASE,
            file,
            "its header names the backing file " + named + ", but its identity names " + parent,
            "Another program rebased it. "
                + TAKE_IN
                + "If its identity names the right backing file: qemu-img"
                + " rebase -u -b '"
                + (parent == null ? "" : parent)
                + "' -F qcow2 '"
                + file
                + "'; otherwise move it out of the pool and import it.");
        return null;
      }
      marks(layer, file);
      boolean empty =
          poolDir.virtual() && own.role() == VarveIdentity.Role.ACTIVE && isEmpty(layer);
      return new FoundLayer(file, storedName, own, layer.size(), empty, layer.snapshots().list());
    }
  }

  private static boolean isEmpty(Qcow2Layer layer) throws IOException {
    try {
      return !FileFacts.holdsAnything(layer);
    } catch (CorruptImageException | UnreplayedWritesException _) {
      // The check of its index reports that.
      return false;
    }
  }

  private void marks(Qcow2Layer layer, Path file) throws IOException {
    if (layer.info().corrupt()) {
      findings.report(
          Kind.CORRUPT,
          file,
          "it is marked as corrupt, which makes it read-only",
          "Keep a copy, then repair it: varve img check -r all '" + file + "'.");
    }
  }

  private boolean isInPlace(FoundLayer layer, Path file) throws IOException {
    String right = PoolDirectory.fileName(layer.id());
    // An interrupted rename leaves a file with two names.
    boolean secondName = poolDir.virtual() && Fence.isSameFile(file, poolDir.file(right));
    FoundLayer twin = found.get(layer.id());
    if (twin != null && !secondName) {
      findings.report(Kind.COPY, file, "it has the identity of " + twin.file(), twinCure());
      return false;
    }
    if (!poolDir.virtual() || layer.spelled().equals(right)) {
      return true;
    }
    if (Files.exists(poolDir.file(right)) && !secondName) {
      findings.report(Kind.COPY, file, "it has the identity of " + poolDir.file(right), twinCure());
      return false;
    }
    findings.mend(
        Kind.WRONG_NAME,
        file,
        "its file name does not match its layer id " + layer.id(),
        secondName
            ? "remove this second name of " + right
            : "rename it to " + right + ", which is unused",
        () -> {
          LayerFiles.claim(file).close();
          Fence.current(poolDir).replace(file, poolDir.file(right));
          mode(
              new FoundLayer(
                  poolDir.file(right), right, layer.identity(), layer.size(), false, List.of()));
        });
    return false;
  }

  private String twinCure() {
    return findings.has(Kind.JOURNAL) && !spec.fix()
        ? "An interrupted operation may be the cause: complete it with --fix, then check again."
        : "Decide which of them is valid, and move the other out of the pool.";
  }

  private void mode(FoundLayer layer) throws IOException {
    if (!poolDir.virtual()) {
      return;
    }
    Set<PosixFilePermission> mode = Files.getPosixFilePermissions(layer.file());
    boolean active = layer.role() == VarveIdentity.Role.ACTIVE;
    boolean writable =
        mode.contains(PosixFilePermission.OWNER_WRITE)
            || (!active
                && (mode.contains(PosixFilePermission.GROUP_WRITE)
                    || mode.contains(PosixFilePermission.OTHERS_WRITE)));
    if (writable != active) {
      findings.mend(
          Kind.WRONG_MODE,
          layer.file(),
          active
              ? "it is an active layer without write permission"
              : "it is a frozen layer with write permission",
          active ? "give its owner write permission" : "remove the write permission",
          () -> Fence.setWritable(layer.file(), active));
    }
  }

  private void writes(FoundLayer layer) throws IOException {
    boolean workedWith;
    try (Qcow2Layer image = LayerFiles.openToInspect(layer.file())) {
      workedWith = image.isWorkedWith();
    }
    new FrozenWrites(poolDir, findings).look(layer, workedWith);
  }

  private void health(Path file, FoundLayer layer) throws IOException {
    boolean dirty;
    try (Qcow2Layer image = LayerFiles.openToInspect(file)) {
      dirty = image.info().dirty();
      if (image.redoStatus().replayed() > 0) {
        findings.mend(
            Kind.AWAITS_SERVER,
            file,
            "a crashed varve serve has left unflushed writes in its redo log",
            "replay them",
            () -> PendingWrites.replay(file, LockMode.FILLER));
      }
    }
    boolean frozen = layer.role() != VarveIdentity.Role.ACTIVE && poolDir.virtual();
    if (dirty) {
      findings.mend(
          Kind.DIRTY,
          file,
          "it is marked as dirty: a writer crashed, and its refcounts are stale",
          "rebuild its refcounts",
          () -> repair(file, RepairMode.ALL, frozen));
    }
    try {
      LayerFiles.requireWhole(file);
    } catch (UnreplayedWritesException e) {
      VarveException why = Problems.of(e);
      findings.report(Kind.AWAITS_SERVER, file, why.reason(), why.cure());
      return;
    } catch (CorruptImageException e) {
      // A repair would replace the lost data with zeros.
      findings.report(
          Kind.CORRUPT,
          file,
          "its index does not match the file: " + e.getMessage(),
          "Restore it from a backup.");
      return;
    }
    if (!spec.deep() || (dirty && !spec.fix())) {
      return;
    }
    CheckReport report;
    try (FileStorage storage =
        FileStorage.open(file, FileAccess.READ_ONLY, LockMode.SHARED_READER)) {
      report = Qcow2Check.check(storage, context.progress("check")::advance);
    } catch (ImageInUseException _) {
      findings.report(
          Kind.UNREADABLE,
          file,
          "its index was not checked because a program is writing to it",
          "Check again when the VM is off.");
      return;
    }
    reportCheck(file, report, frozen);
  }

  private void reportCheck(Path file, CheckReport report, boolean frozen) {
    if (!report.sound()) {
      findings.report(
          Kind.CORRUPT,
          file,
          "its index is damaged: " + (report.corruptions() + report.checkErrors()) + " errors",
          "Keep a copy, then repair it: varve img check -r all '" + file + "'.");
    } else if (report.leaks() > 0) {
      findings.mend(
          Kind.LEAKS,
          file,
          report.leaks() + " clusters are leaked",
          "free them",
          () -> repair(file, RepairMode.LEAKS, frozen));
    }
  }

  private static void repair(Path file, RepairMode mode, boolean frozen) throws IOException {
    try {
      LayerFiles.repair(file, mode);
    } finally {
      if (frozen) {
        LayerFiles.freeze(file);
      }
    }
  }

  private void bases() {
    Set<UUID> sound = new HashSet<>();
    for (FoundLayer layer : found.values()) {
      UUID parent = layer.parent();
      if (parent != null
          && !found.containsKey(parent)
          && !Files.exists(poolDir.file(PoolDirectory.fileName(parent)))) {
        findings.report(
            Kind.MISSING_BASE,
            layer.file(),
            "its backing file "
                + PoolDirectory.fileName(parent)
                + " is missing, so its data is incomplete",
            "Restore the backing file and run doctor again. If it is lost: "
                + context.read(
                    tx -> new RecoveryHint(tx, poolDir).without(parent, layer.disk()).command())
                + ".");
      }
      checkCycle(layer, sound);
    }
  }

  /// Reports each cycle once, by skipping layers that were already visited.
  private void checkCycle(FoundLayer from, Set<UUID> walked) {
    Set<UUID> path = new HashSet<>();
    for (FoundLayer at = from; at != null && !walked.contains(at.id()); ) {
      if (!path.add(at.id())) {
        findings.report(
            Kind.CYCLE,
            at.file(),
            "its backing chain is a cycle",
            "Another program changed the headers: restore these files from a backup.");
        break;
      }
      UUID parent = at.parent();
      at = parent == null ? null : found.get(parent);
    }
    walked.addAll(path);
  }
}
