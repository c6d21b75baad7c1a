// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskMoment;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.disk.integrity.CopyVerifier;
import io.varve.engine.internal.disk.snapshot.DiskMoments;
import io.varve.engine.internal.disk.space.DiskViews;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.ExportSpec;
import io.varve.engine.model.ImportSpec;
import io.varve.engine.model.PoolKind;
import io.varve.image.ImageException;
import io.varve.image.Layer;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import io.varve.image.storage.internal.SlicedStorage;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.UnaryOperator;

/// Imports and exports image files.
public final class ImageFiles {
  private final Context context;
  private final Resolver resolver;
  private final OperationRunner operations;
  private final Sources sources;
  private final DiskViews diskViews;
  private final MakeDisk makeDisk;
  private final ImportTree importTree;
  private final CopySource copies;
  private final DiskMoments moments;

  public ImageFiles(
      Context context,
      Resolver resolver,
      OperationRunner operations,
      Sources sources,
      DiskViews diskViews,
      MakeDisk makeDisk,
      ImportTree importTree,
      DiskMoments moments) {
    this.context = context;
    this.resolver = resolver;
    this.operations = operations;
    this.sources = sources;
    this.diskViews = diskViews;
    this.makeDisk = makeDisk;
    this.importTree = importTree;
    this.copies = new CopySource(context);
    this.moments = moments;
  }

  static void requireFile(Path image) {
    if (!Files.exists(image)) {
      throw new NotFoundException(
          ProblemCode.FILE_NOT_FOUND, "there is no file " + image, "Check the path.");
    }
  }

  CloneOutcome takeIn(PoolDirectory poolDir, String name, ImportSpec spec) throws IOException {
    Path image = spec.file();
    requireFile(image);
    poolDir.requirePresent();
    MakeDisk.Plan plan = makeDisk.plan(poolDir, name, false);
    if (spec.format() == LayerFormat.QCOW2) {
      Intake.requireFit(context, spec);
    }
    try (Chain from = open(spec)) {
      for (Layer layer : from.layers()) {
        Intake.requireWhole(layer, spec);
      }
      Resize.requireSize(from.size());
      CopySource.Copied copied =
          operations.inPool(poolDir, plan.family(), () -> copyIn(plan, from));
      ResolvedDisk made = resolver.again(plan.disk(), DiskAddress.disk(poolDir.row().name(), name));
      return copied.outcome(diskViews.of(made), "");
    }
  }

  private static Chain open(ImportSpec spec) throws IOException {
    try {
      return Chain.open(spec.file(), spec.format(), alone(spec));
    } catch (ImageException e) {
      throw Intake.refused(spec.file(), spec.format().id(), e);
    }
  }

  /// On virtual storage, each internal snapshot or backing file becomes a storage snapshot. On
  /// external storage, internal snapshots are kept and a chain is flattened.
  private CopySource.Copied copyIn(MakeDisk.Plan plan, Chain from) throws IOException {
    if (from.depth() > 1 && plan.poolDir().virtual()) {
      return importTree.make(plan, from);
    }
    if (!(from.top() instanceof Qcow2Layer image) || image.snapshots().list().isEmpty()) {
      return makeDisk.make(plan, copies.toDisk(from, from.top(), "import"));
    }
    return plan.poolDir().virtual()
        ? importTree.make(plan, image)
        : makeDisk.make(plan, copies.withSnapshots(image));
  }

  /// File names in an image are untrusted. At most, files in the same directory are opened.
  private static ChainOptions alone(ImportSpec spec) {
    ChainOptions options =
        ChainOptions.readOnly(spec.extents() ? OpenGate.parentsBeside() : OpenGate.closed());
    return spec.whole()
        ? options
        : options.withWrap(file -> new SlicedStorage(file, spec.offset(), spec.length()));
  }

  CloneOutcome giveOut(DiskAddress source, Path target, ExportSpec spec) throws IOException {
    Path absolute = target.toAbsolutePath().normalize();
    requireWritable(spec, target);
    requireCompressible(spec);
    requireOutside(absolute);
    requireReplaceable(absolute, spec.replace());
    try (DiskMoment moment = moments.of(source);
        Sources.Opened from = open(moment.address())) {
      CopyVerifier.verifyAll(context, resolver.disk(source), moment.address());
      CopySource.Copied copied = write(from.chain(), absolute, spec);
      ResolvedDisk found = resolver.disk(source);
      String snapshot = source.snapshot() == null ? "" : found.address() + "@" + source.snapshot();
      return copied.outcome(diskViews.of(found), snapshot);
    }
  }

  private Sources.Opened open(DiskAddress source) {
    return operations.opening(
        source, found -> sources.open(found, source, false, UnaryOperator.identity()));
  }

  private static void requireWritable(ExportSpec spec, Path target) {
    if (!spec.format().writable()) {
      Path between = target.resolveSibling(target.getFileName() + PoolDirectory.SUFFIX);
      throw new RefusedException(
          ProblemCode.INVALID_REQUEST,
          "images of format " + spec.format().id() + " can be read but not written",
          "Export as qcow2 to %s, then convert that: varve img convert -O %s %s %s"
              .formatted(between, spec.format().id(), ShellWord.of(between), ShellWord.of(target)));
    }
  }

  private static void requireCompressible(ExportSpec spec) {
    if (spec.compression() != null && spec.format() != LayerFormat.QCOW2) {
      throw new RefusedException(
          ProblemCode.INVALID_REQUEST,
          "a " + spec.format().id() + " file cannot contain compressed clusters",
          "Export as qcow2 (--format qcow2), or without compression.");
    }
  }

  public void requireOutside(Path target) {
    List<PoolRow> pools = context.read(tx -> tx.pools());
    for (PoolRow pool : pools) {
      if (pool.kind() == PoolKind.VIRTUAL
          && (target.startsWith(pool.path()) || real(target).startsWith(pool.path()))) {
        throw new RefusedException(
            ProblemCode.INVALID_REQUEST,
            target + " is inside pool '" + pool.name() + "', where only Varve may create files",
            "Export to another directory.");
      }
    }
  }

  /// The path without symbolic links, as far as it exists.
  private static Path real(Path target) {
    Path folder = target.getParent();
    try {
      return folder == null ? target : folder.toRealPath().resolve(target.getFileName());
    } catch (IOException _) {
      // The next check reports the missing directory.
      return target;
    }
  }

  private static void requireReplaceable(Path target, boolean replace) {
    Path folder = target.getParent();
    if (folder == null || !Files.isDirectory(folder)) {
      throw new NotFoundException(
          ProblemCode.FILE_NOT_FOUND, "there is no directory " + folder, "Create it first.");
    }
    if (!Files.exists(target)) {
      return;
    }
    if (!Files.isRegularFile(target)) {
      throw new RefusedException(
          ProblemCode.INVALID_REQUEST, target + " is not a regular file", "Export to a file.");
    }
    if (!replace) {
      throw new AlreadyExistsException(
          ProblemCode.FILE_EXISTS,
          "there is a file " + target + " already",
          "Choose another name, or overwrite the file with --replace.");
    }
  }

  private CopySource.Copied write(Chain from, Path target, ExportSpec spec) throws IOException {
    Path unfinished =
        target.resolveSibling(
            "." + target.getFileName() + "." + context.newId() + PoolDirectory.UNFINISHED);
    try {
      CopySource.Copied copied;
      try (FileStorage file = FileStorage.createPrivate(unfinished, LockMode.WRITER)) {
        copied =
            spec.format() == LayerFormat.RAW
                ? copies.toRawFile(from, file)
                : copies.toQcow2File(from, file, spec.compression());
      }
      Directories.replace(unfinished, target);
      return copied;
    } finally {
      Files.deleteIfExists(unfinished);
    }
  }
}
