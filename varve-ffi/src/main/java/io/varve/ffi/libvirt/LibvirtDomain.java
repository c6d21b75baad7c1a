// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/// A domain of libvirt: a VM with its definition. Each method is the call of libvirt that its
/// comment names, and comes back when the daemon has answered.
///
/// **Threads.** Those of its [LibvirtConnection].
public final class LibvirtDomain implements AutoCloseable {
  /// `VIR_DOMAIN_XML_SECURE`: with passwords. A definition that is stored again needs them.
  public static final int XML_SECURE = 1;

  /// `VIR_DOMAIN_XML_INACTIVE`: as the domain will be at its next start.
  public static final int XML_INACTIVE = 2;

  /// `VIR_DOMAIN_XML_MIGRATABLE`: as another start of the same VM needs it.
  public static final int XML_MIGRATABLE = 8;

  /// `VIR_DOMAIN_SNAPSHOT_CREATE_REDEFINE`: libvirt gets a record of a snapshot that is there.
  public static final int SNAPSHOT_REDEFINE = 1;

  /// `VIR_DOMAIN_SNAPSHOT_CREATE_NO_METADATA`: libvirt does not remember the snapshot.
  public static final int SNAPSHOT_NO_METADATA = 4;

  /// `VIR_DOMAIN_SNAPSHOT_CREATE_DISK_ONLY`: without memory.
  public static final int SNAPSHOT_DISK_ONLY = 16;

  /// `VIR_DOMAIN_SNAPSHOT_CREATE_REUSE_EXT`: the overlays are there already.
  public static final int SNAPSHOT_REUSE_EXT = 32;

  /// `VIR_DOMAIN_SNAPSHOT_CREATE_QUIESCE`: the guest's agent freezes its file systems meanwhile.
  public static final int SNAPSHOT_QUIESCE = 64;

  /// `VIR_DOMAIN_SNAPSHOT_CREATE_ATOMIC`: all disks or none.
  public static final int SNAPSHOT_ATOMIC = 128;

  /// `VIR_DOMAIN_SNAPSHOT_CREATE_LIVE`: the guest runs while its memory is written.
  public static final int SNAPSHOT_LIVE = 256;

  /// `VIR_DOMAIN_GUEST_INFO_OS`
  private static final int GUEST_INFO_OS = 2;

  /// A job whose operation libvirt does not report.
  private static final int UNNAMED_JOB = -1;

  /// `VIR_DOMAIN_JOB_OPERATION_SNAPSHOT` and `…_SNAPSHOT_REVERT`; an unnamed job may be either.
  private static final Set<Integer> OPERATIONS = Set.of(6, 7, UNNAMED_JOB);

  /// `VIR_DOMAIN_UNDEFINE_MANAGED_SAVE`, `…_SNAPSHOTS_METADATA` and `…_CHECKPOINTS_METADATA`:
  /// without these flags, libvirt refuses to undefine a domain that has any of them.
  private static final int UNDEFINE_RECORDS = 1 | 2 | 16;

  private static final int UNDEFINE_NVRAM = 4;
  private static final int UNDEFINE_KEEP_NVRAM = 8;
  private static final int UNDEFINE_KEEP_TPM = 64;

  /// `VIR_UUID_STRING_BUFLEN`
  private static final int UUID_STRING_BUFLEN = 37;

  /// `VIR_DOMAIN_PAUSED_IOERROR`
  private static final int PAUSED_IOERROR = 5;

  /// `VIR_DOMAIN_SHUTOFF_UNKNOWN`
  private static final int SHUTOFF_UNKNOWN = 0;

  /// `VIR_DOMAIN_SHUTOFF_FAILED`: its start has failed.
  private static final int SHUTOFF_FAILED = 6;

  /// `VIR_DOMAIN_SHUTOFF_SHUTDOWN`
  private static final int SHUTOFF_SHUTDOWN = 1;

  /// `VIR_DOMAIN_SHUTOFF_DESTROYED`
  private static final int SHUTOFF_DESTROYED = 2;

  /// `VIR_DOMAIN_SHUTOFF_SAVED`
  private static final int SHUTOFF_SAVED = 5;

  /// `VIR_DOMAIN_DISK_ERROR_NO_SPACE`
  private static final int NO_SPACE = 2;

  /// `VIR_DOMAIN_AFFECT_LIVE`
  private static final int AFFECT_LIVE = 1;

  /// `VIR_DOMAIN_BLOCK_COPY_REUSE_EXT`
  private static final int COPY_REUSE = 2;

  /// `VIR_DOMAIN_BLOCK_COPY_TRANSIENT_JOB`
  private static final int COPY_TRANSIENT = 4;

  /// `VIR_DOMAIN_BLOCK_COPY_SHALLOW`
  private static final int COPY_SHALLOW = 1;

  /// `VIR_DOMAIN_BLOCK_JOB_ABORT_PIVOT`
  private static final int PIVOT = 2;

  /// `VIR_DOMAIN_BLOCK_RESIZE_BYTES`.
  private static final int RESIZE_BYTES = 1;

  private final Library library;
  private MemorySegment pointer;

  LibvirtDomain(Library library, MemorySegment pointer) {
    this.library = library;
    this.pointer = pointer;
  }

  /// `virDomainGetXMLDesc`: the domain as it is now, or as the flags ask.
  public String xml(int flags) throws LibvirtException {
    MemorySegment domain = pointer();
    return library.takeText(Call.XML, domain, flags);
  }

  /// `virDomainGetName`
  public String name() throws LibvirtException {
    MemorySegment domain = pointer();
    return Library.text(library.pointer(Call.NAME, domain));
  }

  /// `virDomainGetUUIDString`
  public String uuid() throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment buffer = arena.allocate(UUID_STRING_BUFLEN);
      library.number(Call.UUID, domain, buffer);
      return buffer.getString(0);
    }
  }

  /// `virDomainHasManagedSaveImage`: true if its next start restores saved memory.
  public boolean hasManagedSave() throws LibvirtException {
    MemorySegment domain = pointer();
    return library.number(Call.HAS_MANAGED_SAVE, domain, 0) > 0;
  }

  /// `virDomainManagedSaveRemove`
  public void removeManagedSave() throws LibvirtException {
    MemorySegment domain = pointer();
    library.number(Call.REMOVE_MANAGED_SAVE, domain, 0);
  }

  /// `virDomainManagedSaveGetXMLDesc`: the definition in the managed save image, with passwords.
  public String managedSaveXml() throws LibvirtException {
    MemorySegment domain = pointer();
    return library.takeText(Call.MANAGED_SAVE_XML, domain, XML_SECURE);
  }

  /// `virDomainManagedSaveDefineXML`: libvirt refuses changes that the guest would notice.
  public void defineManagedSave(String xml) throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment text = arena.allocateFrom(xml);
      library.number(Call.DEFINE_MANAGED_SAVE, domain, text, 0);
    }
  }

  /// `virDomainGetState`, without the reason.
  public LibvirtState state() throws LibvirtException {
    return state(MemorySegment.NULL);
  }

  /// `virDomainGetState`: true if QEMU has paused the guest because a request to a disk failed.
  public boolean isPausedByDiskError() throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment reason = arena.allocate(JAVA_INT);
      return state(reason) == LibvirtState.PAUSED && reason.get(JAVA_INT, 0) == PAUSED_IOERROR;
    }
  }

  /// `virDomainGetState`: true if it was stopped by a save, managed or not. libvirt forgets this
  /// when its daemon restarts.
  public boolean isStoppedBySave() throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment reason = arena.allocate(JAVA_INT);
      return state(reason) == LibvirtState.SHUTOFF && reason.get(JAVA_INT, 0) == SHUTOFF_SAVED;
    }
  }

  /// `virDomainGetState`: true if it was shut down, destroyed or saved. libvirt forgets this when
  /// its daemon restarts.
  public boolean isStoppedOnRequest() throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment reason = arena.allocate(JAVA_INT);
      return state(reason) == LibvirtState.SHUTOFF
          && List.of(SHUTOFF_SHUTDOWN, SHUTOFF_DESTROYED, SHUTOFF_SAVED)
              .contains(reason.get(JAVA_INT, 0));
    }
  }

  /// `virDomainGetState`: true if it is active, or has been since its daemon started.
  public boolean hasRun() throws LibvirtException {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment reason = arena.allocate(JAVA_INT);
      return state(reason) != LibvirtState.SHUTOFF
          || !List.of(SHUTOFF_UNKNOWN, SHUTOFF_FAILED).contains(reason.get(JAVA_INT, 0));
    }
  }

  /// `virDomainDiskError`
  ///
  /// @param device such as `vda`
  public record DiskError(String device, boolean noSpace) {}

  /// `virDomainGetDiskErrors`
  ///
  /// @param disks that the domain has, at least one
  public List<DiskError> diskErrors(int disks) throws LibvirtException {
    MemorySegment domain = pointer();
    // A pointer and an int, padded.
    long size = 2 * ADDRESS.byteSize();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment array = arena.allocate(disks * size, ADDRESS.byteAlignment());
      int count = library.number(Call.DISK_ERRORS, domain, array, disks, 0);
      List<DiskError> errors = new ArrayList<>();
      for (long at = 0; at < count * size; at += size) {
        MemorySegment name = array.get(ADDRESS, at);
        errors.add(
            new DiskError(
                Library.text(name), array.get(JAVA_INT, at + ADDRESS.byteSize()) == NO_SPACE));
        library.invoke(Call.FREE, name);
      }
      return errors;
    }
  }

  LibvirtState state(MemorySegment reason) throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment state = arena.allocate(JAVA_INT);
      library.number(Call.STATE, domain, state, reason, 0);
      return LibvirtState.of(state.get(JAVA_INT, 0));
    }
  }

  /// `virDomainIsPersistent`: true if a definition is stored that outlives the VM.
  public boolean persistent() throws LibvirtException {
    MemorySegment domain = pointer();
    return library.number(Call.PERSISTENT, domain) > 0;
  }

  /// `virDomainGetAutostart`: true if libvirt starts it when the host boots.
  public boolean autostart() throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment enabled = arena.allocate(JAVA_INT);
      library.number(Call.AUTOSTART, domain, enabled);
      return enabled.get(JAVA_INT, 0) != 0;
    }
  }

  /// `virDomainSetAutostart`
  public void setAutostart(boolean enabled) throws LibvirtException {
    MemorySegment domain = pointer();
    int value = enabled ? 1 : 0;
    library.number(Call.SET_AUTOSTART, domain, value);
  }

  /// `virDomainRename`, for a domain that is off. This handle keeps the former name.
  public void rename(String name) throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      library.number(Call.RENAME, domain, arena.allocateFrom(name), 0);
    }
  }

  /// `virDomainUndefineFlags`: deletes the stored definition, with what libvirt keeps beside it.
  ///
  /// @param keepNvram leaves the file with the UEFI variables
  /// @param keepTpm leaves the state of the TPM; needs libvirt 8.9
  public void undefine(boolean keepNvram, boolean keepTpm) throws LibvirtException {
    MemorySegment domain = pointer();
    int flags =
        UNDEFINE_RECORDS
            | (keepNvram ? UNDEFINE_KEEP_NVRAM : UNDEFINE_NVRAM)
            | (keepTpm ? UNDEFINE_KEEP_TPM : 0);
    library.number(Call.UNDEFINE, domain, flags);
  }

  /// `virDomainCreate`: starts it with its stored definition.
  public void start() throws LibvirtException {
    MemorySegment domain = pointer();
    library.number(Call.CREATE, domain);
  }

  /// `virDomainDestroy`: ends the VM as if its power went. The stored definition stays.
  public void destroy() throws LibvirtException {
    MemorySegment domain = pointer();
    library.number(Call.DESTROY, domain);
  }

  /// `virDomainResume`
  public void resume() throws LibvirtException {
    MemorySegment domain = pointer();
    library.number(Call.RESUME, domain);
  }

  /// `virDomainShutdown`: asks the guest to power off, and does not wait.
  public void shutdown() throws LibvirtException {
    MemorySegment domain = pointer();
    library.number(Call.SHUTDOWN, domain);
  }

  /// `virDomainSuspend`: its processors stand, and what its disks were given is flushed.
  public void suspend() throws LibvirtException {
    MemorySegment domain = pointer();
    library.number(Call.SUSPEND, domain);
  }

  /// `virDomainReset`: as its reset button does. A domain that is paused stays so.
  public void reset() throws LibvirtException {
    MemorySegment domain = pointer();
    library.number(Call.RESET, domain, 0);
  }

  /// `virDomainAttachDeviceFlags`, for the guest that runs: the stored definition stays.
  ///
  /// @param xml a device, such as a `disk`
  public void attach(String xml) throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment text = arena.allocateFrom(xml);
      library.number(Call.ATTACH, domain, text, AFFECT_LIVE);
    }
  }

  /// `virDomainDetachDeviceFlags`, for the guest that runs. libvirt asks the guest to let go and
  /// waits some seconds. When this returns, the guest may have the device still: [#xml] tells.
  public void detach(String xml) throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment text = arena.allocateFrom(xml);
      library.number(Call.DETACH, domain, text, AFFECT_LIVE);
    }
  }

  /// `virDomainUpdateDeviceFlags`, for the guest that runs.
  public void update(String xml) throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      library.number(Call.UPDATE, domain, arena.allocateFrom(xml), AFFECT_LIVE);
    }
  }

  /// `virDomainQemuAgentCommand`: sends JSON to the guest agent, and returns its reply. libvirt
  /// marks the domain as tainted until QEMU exits.
  public String agent(String command, int timeoutSeconds) throws LibvirtException {
    MemorySegment domain = pointer();
    library.loadQemuFunction(Call.AGENT_COMMAND);
    try (Arena arena = Arena.ofConfined()) {
      return library.takeText(
          Call.AGENT_COMMAND, domain, arena.allocateFrom(command), timeoutSeconds, 0);
    }
  }

  /// `virDomainSnapshotCreateXML`
  ///
  /// @param xml a `domainsnapshot`
  public void snapshot(String xml, int flags) throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment text = arena.allocateFrom(xml);
      library.invoke(Call.FREE_SNAPSHOT, library.pointer(Call.SNAPSHOT, domain, text, flags));
    }
  }

  /// `virDomainListAllSnapshots`: the snapshots that libvirt has a record of. Each is to be closed.
  public List<LibvirtSnapshot> snapshots() throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment array = arena.allocate(ADDRESS);
      int count = library.number(Call.SNAPSHOTS, domain, array, 0);
      MemorySegment entries = array.get(ADDRESS, 0).reinterpret(count * ADDRESS.byteSize());
      List<LibvirtSnapshot> snapshots = new ArrayList<>();
      for (int i = 0; i < count; i++) {
        snapshots.add(new LibvirtSnapshot(library, entries.getAtIndex(ADDRESS, i)));
      }
      library.invoke(Call.FREE, entries);
      return snapshots;
    }
  }

  /// `virDomainBlockCopy`: starts mirroring a disk into an existing image. The job ends when the
  /// domain stops.
  ///
  /// @param xml a `disk` that describes the image
  /// @param shallow copy only the top of the backing chain
  public void blockCopy(String device, String xml, boolean shallow) throws LibvirtException {
    startCopy(device, xml, COPY_TRANSIENT | COPY_REUSE | (shallow ? COPY_SHALLOW : 0));
  }

  /// Like [#blockCopy], for the whole chain. libvirt creates the image, and deletes it again if the
  /// job does not start.
  public void blockCopyToNewFile(String device, String xml) throws LibvirtException {
    startCopy(device, xml, COPY_TRANSIENT);
  }

  private void startCopy(String device, String xml, int flags) throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment disk = arena.allocateFrom(device);
      MemorySegment text = arena.allocateFrom(xml);
      library.number(Call.BLOCK_COPY, domain, disk, text, MemorySegment.NULL, 0, flags);
    }
  }

  /// `cur` and `end` of `virDomainBlockJobInfo`, which QEMU counts in bytes.
  public record JobProgress(long done, long total) {}

  /// `virDomainGetBlockJobInfo`: zeros if the disk has no job.
  public JobProgress blockJob(String device) throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment disk = arena.allocateFrom(device);
      // The type (padded), the bandwidth, cur and end.
      MemorySegment info = arena.allocate(JAVA_LONG, 4);
      library.number(Call.BLOCK_JOB, domain, disk, info, 0);
      return new JobProgress(info.getAtIndex(JAVA_LONG, 2), info.getAtIndex(JAVA_LONG, 3));
    }
  }

  /// `virDomainBlockJobAbort`: returns when the job has ended.
  ///
  /// @param pivot switch the disk to its copy, instead of cancelling that
  public void endBlockJob(String device, boolean pivot) throws LibvirtException {
    MemorySegment domain = pointer();
    int flags = pivot ? PIVOT : 0;
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment disk = arena.allocateFrom(device);
      library.number(Call.END_BLOCK_JOB, domain, disk, flags);
    }
  }

  /// Sets the size of a running domain's disk. A smaller size discards data without a warning.
  public void blockResize(String device, long bytes) throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment disk = arena.allocateFrom(device);
      library.number(Call.BLOCK_RESIZE, domain, disk, bytes, RESIZE_BYTES);
    }
  }

  /// `virDomainFSFreeze`: flushes and freezes all file systems of the guest and returns how many.
  public int freeze() throws LibvirtException {
    MemorySegment domain = pointer();
    return library.number(Call.FREEZE, domain, MemorySegment.NULL, 0, 0);
  }

  /// `virDomainFSThaw`: thaws all file systems of the guest and returns how many had been frozen.
  public int thaw() throws LibvirtException {
    MemorySegment domain = pointer();
    return library.number(Call.THAW, domain, MemorySegment.NULL, 0, 0);
  }

  /// `virDomainGetTime`: reads the guest's clock through its agent.
  public Instant time() throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment seconds = arena.allocate(JAVA_LONG);
      MemorySegment nanos = arena.allocate(JAVA_INT);
      library.number(Call.TIME, domain, seconds, nanos, 0);
      return Instant.ofEpochSecond(seconds.get(JAVA_LONG, 0), nanos.get(JAVA_INT, 0));
    }
  }

  /// `virDomainSetTime`: sets the guest's clock through its agent.
  public void setTime(Instant time) throws LibvirtException {
    MemorySegment domain = pointer();
    library.number(Call.SET_TIME, domain, time.getEpochSecond(), time.getNano(), 0);
  }

  /// `virDomainGetFSInfo`: how many file systems the guest has mounted, as its agent counts them.
  public int fileSystems() throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment array = arena.allocate(ADDRESS);
      int count = library.number(Call.FILE_SYSTEMS, domain, array, 0);
      MemorySegment entries = array.get(ADDRESS, 0).reinterpret(count * ADDRESS.byteSize());
      for (int i = 0; i < count; i++) {
        library.invoke(Call.FREE_FILE_SYSTEM, entries.getAtIndex(ADDRESS, i));
      }
      library.invoke(Call.FREE, entries);
      return count;
    }
  }

  /// `virDomainGetGuestInfo`: the ID of the operating system as the guest's agent reports it, such
  /// as `debian` or `mswindows`; empty if it reports none.
  public String operatingSystem() throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment array = arena.allocate(ADDRESS);
      MemorySegment length = arena.allocate(JAVA_INT);
      library.number(Call.GUEST_INFO, domain, GUEST_INFO_OS, array, length, 0);
      MemorySegment parameters = array.get(ADDRESS, 0);
      int count = length.get(JAVA_INT, 0);
      try {
        MemorySegment value = arena.allocate(ADDRESS);
        if (count > 0) {
          library.number(
              Call.TEXT_PARAMETER, parameters, count, arena.allocateFrom("os.id"), value);
        }
        return Library.text(value.get(ADDRESS, 0));
      } finally {
        library.invoke(Call.FREE_PARAMETERS, parameters, count);
      }
    }
  }

  /// `virDomainGetJobStats`: true while libvirt takes a snapshot or goes back to one, for any
  /// client. A daemon goes on with that after its client has ended.
  public boolean takesSnapshot() throws LibvirtException {
    return OPERATIONS.contains(jobOperation());
  }

  /// `virDomainGetJobStats`: true during a backup, migration, save, dump or snapshot of any client.
  public boolean hasJob() throws LibvirtException {
    return jobOperation() != 0;
  }

  /// The `virDomainJobOperation` in progress, or 0.
  int jobOperation() throws LibvirtException {
    try {
      return reportedOperation();
    } catch (LibvirtException e) {
      if (e.code() != LibvirtException.INTERNAL_ERROR) {
        throw e;
      }
      // libvirt fails that query for a job without statistics, such as a revert in libvirt 11. The
      // older query succeeds then, and repeats any other error.
      return migration().hasJobInfo() ? UNNAMED_JOB : 0;
    }
  }

  private int reportedOperation() throws LibvirtException {
    MemorySegment domain = pointer();
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment number = arena.allocate(JAVA_INT);
      MemorySegment array = arena.allocate(ADDRESS);
      MemorySegment length = arena.allocate(JAVA_INT);
      library.number(Call.JOB, domain, number, array, length, 0);
      int count = length.get(JAVA_INT, 0);
      if (count == 0) {
        return 0;
      }
      MemorySegment parameters = array.get(ADDRESS, 0);
      MemorySegment name = arena.allocateFrom("operation");
      try {
        int found = library.number(Call.PARAMETER, parameters, count, name, number);
        return found > 0 ? number.get(JAVA_INT, 0) : 0;
      } finally {
        library.invoke(Call.FREE_PARAMETERS, parameters, count);
      }
    }
  }

  /// See [InterfaceAddress#of].
  public List<InterfaceAddress> addresses(boolean agent) throws LibvirtException {
    return InterfaceAddress.of(library, pointer(), agent);
  }

  public LibvirtBackup backup() {
    return new LibvirtBackup(library, this);
  }

  public LibvirtMigration migration() {
    return new LibvirtMigration(library, this);
  }

  MemorySegment pointer() {
    if (pointer.address() == 0) {
      throw new IllegalStateException("the domain is closed");
    }
    return pointer;
  }

  /// The VM goes on.
  @Override
  public void close() {
    if (pointer.address() != 0) {
      library.invoke(Call.FREE_DOMAIN, pointer);
      pointer = MemorySegment.NULL;
    }
  }
}
