// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import io.varve.image.process.Descriptor;
import io.varve.image.process.ProcessFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The processes that hold image locks on a file, found by scanning every descriptor in `/proc`.
///
/// The kernel records no process for an OFD lock, but each descriptor lists its locks in
/// `/proc/PID/fdinfo/N`: `lock: 1: OFDLCK ADVISORY READ -1 fe:00:1234 100 100`. Reading that file
/// needs the same user or `CAP_SYS_PTRACE`, and the same PID namespace. An empty result therefore
/// proves nothing: see [#explainsAllReaders].
final class LockHolders {
  private static final int NAMED = 3;

  /// Device and inode, first byte and last byte of a granted lock. A waiting one has `->` in front.
  private static final Pattern LOCK =
      Pattern.compile("\\d+: \\w+ +\\w+ +\\w+ +\\S+ (\\w+:\\w+:\\d+) (\\d+) (\\d+|EOF)");

  /// An NFS client lists an OFD lock as `POSIX` while it has a delegation. Only the bytes of image
  /// locks count, because virtlockd has a real POSIX lock on byte 0.
  private static final Pattern POSIX_IMAGE_LOCK =
      Pattern.compile("\\d+: POSIX .* [12]0\\d [12]0\\d$", Pattern.MULTILINE);

  /// The result of a full scan. It only selects the processes that later scans start with.
  private record Index(Set<Long> scanned, Map<FileKey, Set<Long>> byFile, long nanos) {
    private static final long MAX_AGE_NANOS = Duration.ofSeconds(30).toNanos();

    boolean covers(FileKey file) {
      return byFile.containsKey(file) && System.nanoTime() - nanos < MAX_AGE_NANOS;
    }

    boolean mayHold(long process, FileKey file) {
      return process == ProcessFiles.SELF
          || !scanned.contains(process)
          || byFile.getOrDefault(file, Set.of()).contains(process);
    }
  }

  private static volatile @Nullable Index lastFullScan;

  private final Map<FileKey, Set<Long>> byFile = new HashMap<>();
  private @Nullable Boolean explained;
  private final Set<Long> processes = new LinkedHashSet<>();

  /// The file as lock lists name it. On Btrfs and overlayfs that is not the device of `stat`.
  private final Set<String> names = new HashSet<>();

  /// The file of each reader's lock that the scan saw, on whatever file.
  private final List<String> readLocks = new ArrayList<>();

  private LockHolders() {}

  /// Such as `qemu-nbd (process 4711)`, several with commas, or empty if nothing was found.
  static String describe(FileKey file) {
    List<Long> found = processes(file);
    String more = found.size() > NAMED ? " and " + (found.size() - NAMED) + " more" : "";
    return found.stream().limit(NAMED).map(LockHolders::nameOf).collect(Collectors.joining(", "))
        + more;
  }

  /// The holders that this process may inspect.
  static List<Long> processes(FileKey file) {
    return scan(file).processes();
  }

  /// Scans the processes that had the file at the last full scan, and those started since. If they
  /// do not explain its locks, scans all processes.
  static LockHolders scan(FileKey file) {
    List<Long> all;
    try {
      all = ProcessFiles.processes();
    } catch (IOException _) {
      // No /proc: all holders are hidden, which explainsAllReaders reports.
      return new LockHolders();
    }
    Index index = lastFullScan;
    if (index != null && index.covers(file)) {
      LockHolders likely =
          scan(file, all.stream().filter(each -> index.mayHold(each, file)).toList());
      if (likely.explainsAllReaders()) {
        return likely;
      }
    }
    LockHolders holders = scan(file, all);
    lastFullScan = new Index(Set.copyOf(all), holders.byFile, System.nanoTime());
    return holders;
  }

  static LockHolders scan(FileKey file, Collection<Long> processes) {
    LockHolders holders = new LockHolders();
    ProcessFiles.of(processes).descriptors().forEach(each -> holders.scanDescriptor(each, file));
    return holders;
  }

  List<Long> processes() {
    return List.copyOf(processes);
  }

  /// For a file that another process is known to read: false if the scan has missed a reader.
  ///
  /// `/proc/locks` lists the OFD locks of all processes of this host, so its count reveals a hidden
  /// reader beside a visible one. A lock of another host is noticed only if no other process is
  /// visible.
  boolean explainsAllReaders() {
    if (explained == null) {
      explained = matchesLockList();
    }
    return explained;
  }

  private boolean matchesLockList() {
    if (processes.stream().allMatch(process -> process == ProcessFiles.SELF)) {
      return false;
    }
    long visible = readLocks.stream().filter(names::contains).count();
    // The kernel returns the list page by page, and skips entries if it changes meanwhile.
    for (int i = 0; i < 2; i++) {
      String all;
      try {
        all = Files.readString(Path.of("/proc/locks"));
      } catch (IOException _) {
        // Nothing then excludes a hidden reader.

        return false;
      }
      if (all.lines()
              .filter(this::mentionsFile)
              .flatMap(LockHolders::readLocksIn)
              .filter(names::contains)
              .count()
          > visible) {
        return false;
      }
    }
    return true;
  }

  private boolean mentionsFile(String line) {
    for (String name : names) {
      if (line.contains(name)) {
        return true;
      }
    }
    return false;
  }

  private void scanDescriptor(Descriptor descriptor, FileKey file) {
    try {
      String text = descriptor.info();
      if (text.contains("OFDLCK") || POSIX_IMAGE_LOCK.matcher(text).find()) {
        FileKey locked = FileKey.of(descriptor.path());
        byFile.computeIfAbsent(locked, _ -> new HashSet<>()).add(descriptor.process());
        if (locked.equals(file)) {
          processes.add(descriptor.process());
          LOCK.matcher(text).results().forEach(lock -> names.add(lock.group(1)));
        }
        readLocksIn(text).forEach(readLocks::add);
      }
    } catch (IOException _) {
      // The descriptor is closed or hidden. explainsAllReaders reports the latter.
    }
  }

  /// The file of each listed lock that covers the readers' byte.
  private static Stream<String> readLocksIn(String list) {
    long at = LockMode.Permission.READ.hasByte();
    return LOCK.matcher(list)
        .results()
        .filter(lock -> Long.parseLong(lock.group(2)) <= at)
        .filter(lock -> lock.group(3).equals("EOF") || Long.parseLong(lock.group(3)) >= at)
        .map(lock -> lock.group(1));
  }

  private static String nameOf(long pid) {
    if (pid == ProcessFiles.SELF) {
      return "this process";
    }
    try {
      return Files.readString(ProcessFiles.folder(pid).resolve("comm")).strip()
          + " (process "
          + pid
          + ")";
    } catch (IOException _) {
      return "process " + pid;
    }
  }
}
