// SPDX-License-Identifier: Apache-2.0
package io.varve.tests;

import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Only `Fence` changes the files of a pool. A class that is missing from a list here must use it,
/// unless its files are not in a pool.
@Tag("structure")
class FencingRulesTest {
  private final JavaClasses engine = ProductClasses.in("io.varve.engine..");

  /// These bypass the fence only for files in the home, in the server's directory, of a VM, or at
  /// paths that a user gave.
  private static final Set<String> OUTSIDE_POOLS =
      Set.of(
          "AtomicFile",
          "AttachmentMigration",
          "CloneVm",
          "DeletedVms",
          "DiskWriters",
          "ExportConfig",
          "FirmwareUndo",
          "FollowFiles",
          "ForeignFiles",
          "GuestMarker",
          "HomeRecords",
          "ImageFiles",
          "LayerLimits",
          "LegacyDisk",
          "LocalIntents",
          "LogCache",
          "OpenLogs",
          "OriginalFile",
          "PoolMigration",
          "RecordFolder",
          "ReleaseDisks",
          "ReturnFiles",
          "SocketGroup",
          "StateFileCopy",
          "StoredExclusions",
          // Its scratch directory is beside the files of a pool, and belongs to one probe.
          "StoreContract",
          "UsageStore",
          "UpkeepFileMigration",
          "VmClones",
          "VmConnections",
          "VmDeletes",
          "VmNames",
          "VmPaths",
          "VmScan",
          "WriteCopy");

  @Test
  void onlyTheFenceRenamesLinksOrDeletes() {
    assertThat(
            callersOf(
                "Files\\.(move|delete|deleteIfExists|createLink|createSymbolicLink)",
                "File\\.(renameTo|delete|deleteOnExit)",
                "Directories\\.(replace|delete)",
                "RecordFolder\\.(write|create|delete)",
                "AtomicFile\\.(of|singleWriter)"))
        .containsExactly(
            "Fence",
            // Replaces records that libvirt's hook also writes, and the hook cannot take a lock.
            "SaveRecords",
            // Unlinks scratch files that a VM has open, in the work folder of its own lock.
            "TemporaryClone",
            "WorkFolder");
  }

  @Test
  void onlyTheFenceOpensAFileForWriting() {
    assertThat(
            callersOf(
                "FileAccess\\.READ_WRITE",
                "OpenFlag\\.WRITE",
                "StandardOpenOption\\.(WRITE|APPEND)",
                "FileStorage\\.(create|createPrivate|openWithMarkerLock)",
                "ChainOptions\\.(readWrite|withWritable)",
                "Files\\.(write|writeString|newOutputStream|newBufferedWriter|copy)",
                "(RandomAccessFile|FileOutputStream|FileWriter)\\.<init>"))
        .containsExactly(
            "Fence",
            // Scratch images in a work folder.
            "IoProbe",
            // Locks the log through its own descriptor, and LogWriter then enters its fence.
            "LogFile",
            // Locks the active layer, and passes it to Fence.confirmOpened.
            "OpenChain",
            // Never writes to the lock file.
            "PoolLocks",
            // The logs of a home, which are in no pool.
            "PrivateFiles",
            // New files in an operation's own folder, which recovery renames or removes.
            "StateFolder");
  }

  /// Holes are punched by a layer, through the descriptor with which it was opened.
  @Test
  void nothingPunchesHolesDirectly() {
    assertThat(callersOf("(\\w*Storage)\\.punch", "AllocateMode\\.(PUNCH_HOLE|ZERO_RANGE)"))
        .isEmpty();
  }

  @Test
  void onlyTheFenceChangesTheModeOfAnExistingFile() {
    assertThat(callersOf("Files\\.setPosixFilePermissions", "Directories\\.setWritable"))
        // SaveRecords sets the mode of its own temporary file.
        .containsExactly("Fence", "Ownership", "SaveRecords");
  }

  /// The top-level classes that use one of these members, apart from [#OUTSIDE_POOLS].
  private Set<String> callersOf(String... members) {
    Pattern pattern = Pattern.compile(String.join("|", members));
    Set<String> callers = new TreeSet<>();
    for (JavaClass type : engine) {
      for (JavaAccess<?> access : type.getAccessesFromSelf()) {
        String member = access.getTargetOwner().getSimpleName() + "." + access.getName();
        if (pattern.matcher(member).matches()) {
          callers.add(type.getName().replaceAll(".*\\.|\\$.*", ""));
        }
      }
    }
    callers.removeAll(OUTSIDE_POOLS);
    return callers;
  }
}
