// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Optional;

/// The backup job and the checkpoints of a [LibvirtDomain], with the same thread safety.
public final class LibvirtBackup {
  /// `VIR_DOMAIN_BACKUP_BEGIN_REUSE_EXTERNAL`
  private static final int REUSE_EXTERNAL = 1;

  /// `VIR_DOMAIN_CHECKPOINT_CREATE_REDEFINE`
  private static final int REDEFINE = 1;

  /// `VIR_DOMAIN_CHECKPOINT_DELETE_METADATA_ONLY`
  private static final int METADATA_ONLY = 2;

  /// `VIR_ERR_NO_DOMAIN_CHECKPOINT`
  private static final int NO_CHECKPOINT = 103;

  /// `VIR_ERR_NO_DOMAIN_BACKUP`
  private static final int NO_BACKUP = 104;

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
  public void begin(String xml) throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      library.number(
          Call.BEGIN_BACKUP,
          domain.pointer(),
          arena.allocateFrom(xml),
          MemorySegment.NULL,
          REUSE_EXTERNAL);
    }
  }

  /// `virDomainQemuMonitorCommand`: sends a QMP command, and returns the reply. libvirt marks the
  /// domain as tainted until QEMU exits.
  public String monitor(String command) throws LibvirtException {
    library.loadQemuFunction(Call.MONITOR_COMMAND);
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment result = arena.allocate(ADDRESS);
      library.number(
          Call.MONITOR_COMMAND, domain.pointer(), arena.allocateFrom(command), result, 0);
      return takeReply(result);
    }
  }

  /// `virDomainQemuMonitorCommandWithFiles`: like [#monitor(String)], and QEMU receives a duplicate
  /// of the file descriptor.
  public String monitor(String command, int descriptor) throws LibvirtException {
    library.loadQemuFunction(Call.MONITOR_COMMAND_WITH_FILES);
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment result = arena.allocate(ADDRESS);
      library.number(
          Call.MONITOR_COMMAND_WITH_FILES,
          domain.pointer(),
          arena.allocateFrom(command),
          1,
          arena.allocateFrom(JAVA_INT, descriptor),
          MemorySegment.NULL,
          MemorySegment.NULL,
          result,
          0);
      return takeReply(result);
    }
  }

  private String takeReply(MemorySegment result) {
    MemorySegment reply = result.get(ADDRESS, 0);
    try {
      return Library.text(reply);
    } finally {
      library.invoke(Call.FREE, reply);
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
  public void redefine(String xml) throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      library.invoke(
          Call.FREE_CHECKPOINT,
          library.pointer(
              Call.CREATE_CHECKPOINT, domain.pointer(), arena.allocateFrom(xml), REDEFINE));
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
