// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.state;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reverts a stopped VM's auxiliary files, such as its UEFI variables, together with its disks:
///
/// 1. If the disks' current state is being kept, the current files are saved too.
/// 2. Before any disk changes, a durable copy of each saved file is staged next to its target.
/// 3. The disks are reverted, and each copy is renamed over its target.
///
/// A copy exists only until it is renamed, so recovery can repeat step 3. Every intent of the
/// operation lists all targets: their number in `files`, and their paths in `file-0` and so on.
public final class ReturnFiles {
  private static final String COPY = ".varve";

  /// Saves the VM's current auxiliary files.
  public interface Keeping {
    /// @param state the ID for the saved state
    /// @param disks each disk's journal arguments, which name the state's snapshots
    void keep(UUID state, List<Args> disks) throws IOException;
  }

  /// For a VM that has no auxiliary files, or whose files are not reverted.
  public static final ReturnFiles NONE = new ReturnFiles(Map.of(), null);

  private final Map<Path, Path> savedFiles;
  private final @Nullable Keeping currentFiles;

  /// @param savedFiles the saved files, by target path
  /// @param currentFiles null if the current files are not to be saved
  public ReturnFiles(Map<Path, Path> savedFiles, @Nullable Keeping currentFiles) {
    this.savedFiles = new TreeMap<>(savedFiles);
    this.currentFiles = currentFiles;
  }

  /// Adds the journal arguments for recovery.
  public void note(Args args, UUID state) {
    args.with("state", currentFiles == null ? null : state).with("files", savedFiles.size());
    int i = 0;
    for (Path target : savedFiles.keySet()) {
      args.with("file-" + i++, target);
    }
  }

  public void prepare(List<Journal.Part> disks) throws IOException {
    if (currentFiles != null) {
      currentFiles.keep(
          disks.getFirst().args().id("state"), disks.stream().map(Journal.Part::args).toList());
    }
    for (Map.Entry<Path, Path> file : savedFiles.entrySet()) {
      Path target = file.getKey();
      Path copy = copyOf(target);
      Files.deleteIfExists(copy);
      StateFileCopy.create(file.getValue(), target, copy);
    }
  }

  /// Replaces one file atomically, outside a revert.
  public static void replace(Path saved, Path target) throws IOException {
    requireUnused(target);
    Files.deleteIfExists(copyOf(target));
    StateFileCopy.create(saved, target, copyOf(target));
    Directories.replace(copyOf(target), target);
  }

  /// Renames the staged copies over their targets.
  public static void finish(Args args) throws IOException {
    for (Path target : targets(args)) {
      if (Files.exists(copyOf(target))) {
        requireUnused(target);
        Directories.replace(copyOf(target), target);
      }
    }
  }

  public static void undo(Args args) throws IOException {
    for (Path target : targets(args)) {
      Files.deleteIfExists(copyOf(target));
    }
  }

  /// @throws BusyException if a process has it open, and would be left using an unlinked file
  public static void requireUnused(Path file) throws IOException {
    if (Files.exists(file) && ImageUse.of(file).read()) {
      throw new BusyException(
          ProblemCode.BUSY,
          file + " belongs to the VM's state, and another program has it open",
          "Stop the program that has it open, then try again.");
    }
  }

  /// The target paths. Empty for an intent from an older release.
  private static List<Path> targets(Args args) {
    List<Path> targets = new ArrayList<>();
    int count = args.textOrNull("files") == null ? 0 : (int) args.number("files");
    for (int i = 0; i < count; i++) {
      targets.add(Path.of(args.text("file-" + i)));
    }
    return targets;
  }

  private static Path copyOf(Path target) {
    return target.resolveSibling(target.getFileName() + COPY);
  }
}
