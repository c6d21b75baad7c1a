// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.image.BackingChainException;
import io.varve.image.BackingReference;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileKey;
import io.varve.image.storage.internal.Directories;
import io.varve.image.words.ShellWord;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Searches the directories of adopted files for other overlays on them, which would break if their
/// backing file moved or changed.
final class AdoptNeighbours {
  /// The maximum number of files to inspect in one directory.
  private static final int MAX_FILES = 10_000;

  private static final int QCOW2 = 0x514649fb;

  private final Set<FileKey> adopted;
  private final Set<Path> unreadable = new LinkedHashSet<>();

  AdoptNeighbours(Set<FileKey> adopted) {
    this.adopted = adopted;
  }

  /// @throws io.varve.engine.RefusedException if another file is backed by one of these
  void requireNone(List<Path> files) throws IOException {
    for (Path file : beside(files)) {
      requireUnrelated(file, files);
    }
  }

  /// The adopted files that something else reads, each with the reason.
  ///
  /// @param others files that are known to be in use, each with its user
  Map<FileKey, String> readers(List<Path> files, Map<Path, String> others) throws IOException {
    Map<Path, String> candidates = new LinkedHashMap<>(others);
    for (Path file : beside(files)) {
      if (Files.exists(file) && !adopted.contains(FileKey.of(file))) {
        candidates.putIfAbsent(file, file.toString());
      }
    }
    Map<FileKey, String> readers = new HashMap<>();
    Set<FileKey> seen = new HashSet<>();
    for (Map.Entry<Path, String> candidate : candidates.entrySet()) {
      Path at = candidate.getKey();
      while (at != null && Files.exists(at) && seen.add(FileKey.of(at))) {
        if (adopted.contains(FileKey.of(at))) {
          readers.put(FileKey.of(at), candidate.getValue() + " also uses it");
        }
        at = backingFileOf(at, files);
      }
    }
    return readers;
  }

  /// A sentence for each file that could not be read, and may be an overlay.
  List<String> unreadableNotes() {
    return unreadable.stream()
        .map(file -> file + " cannot be read; if the chain backs it, it will no longer open")
        .toList();
  }

  /// Null if it has none, or if that cannot be determined.
  ///
  /// @param files candidates for a backing name that is not a plain path
  @Nullable Path backingFileOf(Path file, List<Path> files) {
    BackingReference backing = backingOf(file);
    return backing == null ? null : baseOf(file, backing, files);
  }

  /// All entries of the directories of these files.
  private static List<Path> beside(List<Path> files) throws IOException {
    List<Path> all = new ArrayList<>();
    for (Path folder : files.stream().map(LayerFiles::folderOf).distinct().toList()) {
      List<Path> entries = LayerFiles.list(folder);
      if (entries.size() > MAX_FILES) {
        throw AdoptScan.refused(
            folder,
            "it has more than " + MAX_FILES + " files, too many to look for others of the chain",
            "Move the files of the chain into a directory of their own first.");
      }
      all.addAll(entries);
    }
    return all;
  }

  private void requireUnrelated(Path file, List<Path> files) throws IOException {
    Path base = backingFileOf(file, files);
    if (base != null && adopted.contains(FileKey.of(base)) && !adopted.contains(FileKey.of(file))) {
      throw AdoptScan.refused(
          base,
          file + " is also backed by it, and is not among the disks to adopt",
          "If both belong to one disk, name the top file, which the VM opens: "
              + ShellWord.of(newest(file))
              + ". If they are two disks, adopt both at once (--also POOL/NAME=FILE), or make the"
              + " other one independent first: qemu-img rebase -f qcow2 -b '' "
              + ShellWord.of(file));
    }
  }

  /// The top of a chain of overlays on this file, within its directory.
  private Path newest(Path file) throws IOException {
    Set<Path> chain = new HashSet<>();
    Path newest = file;
    for (Path next = file; next != null && chain.add(next); next = above(next)) {
      newest = next;
    }
    return newest;
  }

  private @Nullable Path above(Path base) throws IOException {
    Path real = base.toRealPath();
    try (DirectoryStream<Path> all = Files.newDirectoryStream(LayerFiles.folderOf(base))) {
      for (Path file : all) {
        BackingReference backing = backingOf(file);
        if (backing != null && real.equals(baseOf(file, backing, List.of(base)))) {
          return file;
        }
      }
    }
    return null;
  }

  /// Null if the file is not an overlay or cannot be read.
  private @Nullable BackingReference backingOf(Path file) {
    if (Directories.isHiddenDeleted(file) || !Files.isRegularFile(file) || !isQcow2(file)) {
      return null;
    }
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      return layer.backing().orElse(null);
    } catch (IOException _) {
      unreadable.add(file);
      return null;
    }
  }

  private static @Nullable Path baseOf(Path file, BackingReference backing, List<Path> files) {
    try {
      return OpenGate.anyPlainFile().admit(file, backing).toRealPath();
    } catch (BackingChainException _) {
      // QEMU reads more than plain names: `file:NAME`, or `json:` with options and the name in it.
      return files.stream()
          .filter(each -> backing.name().contains(String.valueOf(each.getFileName())))
          .findFirst()
          .orElse(null);
    } catch (IOException _) {
      return null;
    }
  }

  private boolean isQcow2(Path file) {
    try (DataInputStream in = new DataInputStream(Files.newInputStream(file))) {
      return in.readInt() == QCOW2;
    } catch (EOFException _) {
      return false;
    } catch (IOException _) {
      unreadable.add(file);
      return false;
    }
  }
}
