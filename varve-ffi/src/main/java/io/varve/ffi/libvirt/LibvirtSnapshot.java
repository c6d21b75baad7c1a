// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

import java.lang.foreign.MemorySegment;

/// A snapshot of a domain that libvirt has a record of. Each method is the call of libvirt that its
/// comment names.
///
/// **Threads.** Those of its [LibvirtConnection].
public final class LibvirtSnapshot implements AutoCloseable {
  /// `VIR_DOMAIN_SNAPSHOT_REVERT_RUNNING`: the guest runs then, whatever it did at the snapshot.
  public static final int REVERT_RUNNING = 1;

  /// `VIR_DOMAIN_SNAPSHOT_REVERT_PAUSED`
  public static final int REVERT_PAUSED = 2;

  /// `VIR_DOMAIN_SNAPSHOT_DELETE_METADATA_ONLY`: the record goes, and the snapshot stays.
  public static final int DELETE_RECORD = 2;

  private final Library library;
  private MemorySegment pointer;

  LibvirtSnapshot(Library library, MemorySegment pointer) {
    this.library = library;
    this.pointer = pointer;
  }

  /// `virDomainSnapshotGetName`
  public String name() throws LibvirtException {
    MemorySegment snapshot = pointer();
    return Library.text(library.pointer(Call.SNAPSHOT_NAME, snapshot));
  }

  /// `virDomainSnapshotGetXMLDesc`
  public String xml() throws LibvirtException {
    MemorySegment snapshot = pointer();
    MemorySegment xml = library.pointer(Call.SNAPSHOT_XML, snapshot, 0);
    try {
      return Library.text(xml);
    } finally {
      library.invoke(Call.FREE, xml);
    }
  }

  /// `virDomainSnapshotIsCurrent`: true if the domain was last put back to it, or it is the newest.
  public boolean current() throws LibvirtException {
    MemorySegment snapshot = pointer();
    return library.number(Call.IS_CURRENT, snapshot, 0) > 0;
  }

  /// `virDomainRevertToSnapshot`
  public void revert(int flags) throws LibvirtException {
    MemorySegment snapshot = pointer();
    library.number(Call.REVERT, snapshot, flags);
  }

  /// `virDomainSnapshotDelete`
  public void delete(int flags) throws LibvirtException {
    MemorySegment snapshot = pointer();
    library.number(Call.DELETE_SNAPSHOT, snapshot, flags);
  }

  private MemorySegment pointer() {
    if (pointer.address() == 0) {
      throw new IllegalStateException("the snapshot is closed");
    }
    return pointer;
  }

  /// The record stays.
  @Override
  public void close() {
    if (pointer.address() != 0) {
      library.invoke(Call.FREE_SNAPSHOT, pointer);
      pointer = MemorySegment.NULL;
    }
  }
}
