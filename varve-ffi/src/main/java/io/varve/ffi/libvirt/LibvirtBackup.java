// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// The backup job and the checkpoints of a [LibvirtDomain], with the same thread safety.
public final class LibvirtBackup {
  /// `VIR_DOMAIN_BACKUP_BEGIN_REUSE_EXTERNAL`
  private static final int REUSE_EXTERNAL = 1;

  /// `VIR_DOMAIN_CHECKPOINT_CREATE_REDEFINE`
  private static final int REDEFINE = 1;

  /// `VIR_DOMAIN_CHECKPOINT_CREATE_REDEFINE_VALIDATE`
  private static final int VALIDATE = 4;

  /// `VIR_DOMAIN_CHECKPOINT_DELETE_METADATA_ONLY`
  private static final int METADATA_ONLY = 2;

  /// `VIR_ERR_NO_DOMAIN_CHECKPOINT`
  private static final int NO_CHECKPOINT = 103;

  /// `VIR_ERR_NO_DOMAIN_BACKUP`
  private static final int NO_BACKUP = 104;

  /// `VIR_ERR_CHECKPOINT_INCONSISTENT`
  private static final int INCONSISTENT = 109;

  private final Library library;
  private final LibvirtDomain domain;

  LibvirtBackup(Library library, LibvirtDomain domain) {
    this.library = library;
    this.domain = domain;
  }

  /// `virDomainGetBlockInfo`: the virtual size of a disk in bytes.
  public long capacity(String device) throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment info = arena.allocate(JAVA_LONG, 3);
      library.number(Call.BLOCK_INFO, domain.pointer(), arena.allocateFrom(device), info, 0);
      return info.get(JAVA_LONG, 0);
    }
  }

  /// `virDomainBackupBegin`, with scratch files that exist. The job outlives the connection.
  ///
  /// @param checkpoint a `domaincheckpoint` to create at the same instant, or null
  public void begin(String xml, @Nullable String checkpoint) throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment second =
          checkpoint == null ? MemorySegment.NULL : arena.allocateFrom(checkpoint);
      library.number(
          Call.BEGIN_BACKUP, domain.pointer(), arena.allocateFrom(xml), second, REUSE_EXTERNAL);
    }
  }

  /// `virDomainBackupGetXMLDesc`: empty if no client has a backup job.
  public Optional<String> job() throws LibvirtException {
    try {
      return Optional.of(library.takeText(Call.BACKUP_XML, domain.pointer(), 0));
    } catch (LibvirtException e) {
      if (e.code() == NO_BACKUP || e.code() == LibvirtException.OPERATION_INVALID) {
        return Optional.empty();
      }
      throw e;
    }
  }

  /// `virDomainAbortJob`, which may return before the job has ended.
  public void abort() throws LibvirtException {
    library.number(Call.ABORT_JOB, domain.pointer());
  }

  /// `virDomainCheckpointCreateXML`: gives libvirt a record of existing bitmaps.
  ///
  /// @return false if `validate` is set, and a bitmap is missing or inconsistent
  public boolean redefine(String xml, boolean validate) throws LibvirtException {
    int flags = REDEFINE | (validate ? VALIDATE : 0);
    try (Arena arena = Arena.ofConfined()) {
      library.invoke(
          Call.FREE_CHECKPOINT,
          library.pointer(
              Call.CREATE_CHECKPOINT, domain.pointer(), arena.allocateFrom(xml), flags));
      return true;
    } catch (LibvirtException e) {
      if (e.code() == INCONSISTENT) {
        return false;
      }
      throw e;
    }
  }

  /// `virDomainCheckpointDelete`, if libvirt has a record with this name.
  public void deleteCheckpoint(String name, boolean withBitmaps) throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment found =
          library.pointer(Call.FIND_CHECKPOINT, domain.pointer(), arena.allocateFrom(name), 0);
      try {
        library.number(Call.DELETE_CHECKPOINT, found, withBitmaps ? 0 : METADATA_ONLY);
      } finally {
        library.invoke(Call.FREE_CHECKPOINT, found);
      }
    } catch (LibvirtException e) {
      if (e.code() != NO_CHECKPOINT) {
        throw e;
      }
    }
  }
}
