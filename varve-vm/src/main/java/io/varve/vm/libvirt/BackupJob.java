// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.file.HangGuard;
import io.varve.engine.model.Consistency;
import io.varve.engine.vm.Freeze;
import io.varve.engine.vm.ScratchLimitException;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.FileStat;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.nbd.NbdClient;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.UserPrincipal;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Document;
import org.w3c.dom.Element;

/// A pull-mode backup job of libvirt: QEMU exports the disks as of its start over NBD.
final class BackupJob implements VmBackup.Reading {

  private static final Duration POLL = Duration.ofMillis(10);
  private static final int POLLS_UNTIL_ENDED = 6000;

  private final Domain domain;
  private final DomainStorage.Caller caller;
  private final VmBackup.Request request;
  private final BackupBitmaps bitmaps;
  private final Definition live;
  private final Path runFolder;
  private final String name;
  private final ScratchPlace place;
  private final BackupWatchdog watchdog;
  private final ExportConnections connections;

  /// A guest that has failed before the job is read like any other.
  private final Optional<GuestFailure> earlierFailure;

  private final Map<String, Long> sizes = new LinkedHashMap<>();
  private final Map<String, Path> scratch = new HashMap<>();
  private final Map<String, BackupExport> exports = new HashMap<>();
  private BackupBitmaps.Plan plan = BackupBitmaps.Plan.NONE;
  private Consistency consistency = Consistency.CRASH;
  private boolean frozen;
  private boolean lapsed;

  private BackupJob(
      Domain domain,
      DomainStorage.Caller caller,
      VmBackup.Request request,
      ScratchPlace place,
      VmBackup.Workspace workspace)
      throws IOException {
    this.place = place;
    this.domain = domain;
    this.caller = caller;
    this.request = request;
    bitmaps = new BackupBitmaps(domain, caller, request.owner());
    name = BackupBitmaps.prefix(request.owner()) + Long.toHexString(System.nanoTime()) + "-";
    live = caller.answer(domain::now);
    runFolder = runFolder(domain, caller, live);
    connections = new ExportConnections(domain, caller, live, socket());
    earlierFailure = caller.answer(() -> GuestFailure.of(domain));
    try {
      watchdog =
          new BackupWatchdog(
              new DomainAddress(domain.uri(), caller.answer(domain.calls()::uuid)),
              runFolder,
              name,
              createScratchFiles(workspace),
              place);
    } catch (IOException | RuntimeException e) {
      try (Closeable _ = this::deleteScratchFiles) {
        throw e;
      }
    }
    // The guest's job must not last for as long as the pool hangs.
    HangGuard.closeIfAbandoned(watchdog);
  }

  private List<BackupWatchdog.File> createScratchFiles(VmBackup.Workspace workspace)
      throws IOException {
    List<BackupWatchdog.File> files = new ArrayList<>();
    Path folder = place.folder();
    for (String device : request.devices()) {
      long size = caller.answer(() -> domain.calls().backup().capacity(device));
      Path file =
          folder == null
              ? workspace.scratch(device, size)
              : folder.resolve(ScratchPlace.fileName(name, device));
      sizes.put(device, size);
      scratch.put(device, file);
      if (folder == null) {
        giveToQemu(file);
      } else {
        create(file, size);
      }
      // Nothing is copied from a disk that the guest cannot overwrite.
      long window = place.windows().getOrDefault(device, 0L);
      files.add(new BackupWatchdog.File(file, window == 0 ? 0 : size, window));
    }
    return files;
  }

  private void create(Path file, long size) throws ScratchPlace.UnusableException {
    try (FileStorage created = FileStorage.createPrivate(file, LockMode.NONE)) {
      Qcow2Create.create(created, Qcow2CreateOptions.ofSize(size));
      giveToQemu(file);
    } catch (IOException e) {
      throw new ScratchPlace.UnusableException(e);
    }
  }

  private void giveToQemu(Path file) throws IOException {
    UserPrincipal qemu = Files.getOwner(runFolder);
    if (!qemu.equals(Files.getOwner(file, LinkOption.NOFOLLOW_LINKS))) {
      Files.getFileAttributeView(file, PosixFileAttributeView.class, LinkOption.NOFOLLOW_LINKS)
          .setOwner(qemu);
    }
  }

  /// Those in the pool go with its work folder.
  private void deleteScratchFiles() throws IOException {
    for (Path file : place.folder() == null ? List.<Path>of() : scratch.values()) {
      Files.deleteIfExists(file);
    }
  }

  static Path runFolder(Domain domain, DomainStorage.Caller caller, Definition live)
      throws IOException {
    return runFolder(
        caller.answer(() -> StateFolders.of(domain.uri(), domain.connection())).domains(),
        live,
        domain.name());
  }

  /// The domain's private directory, where AppArmor and SELinux let QEMU create a socket. libvirt
  /// names it after the domain's ID and the start of its name.
  private static Path runFolder(Path parent, Definition live, String domain) throws IOException {
    String prefix = "domain-" + live.root().getAttribute("id") + "-";
    for (int length = domain.length(); length > 0; length = domain.offsetByCodePoints(length, -1)) {
      Path folder = parent.resolve(prefix + domain.substring(0, length));
      if (Files.isWritable(folder)) {
        return folder;
      }
    }
    throw new VmException(
        "cannot access the directory of '%s' in %s".formatted(domain, parent),
        "Run Varve as root.");
  }

  static BackupJob begin(
      Domain domain,
      DomainStorage.Caller caller,
      @Nullable Freeze freeze,
      VmBackup.Request request,
      ScratchPlace place,
      VmBackup.Workspace workspace)
      throws IOException {
    if (caller.answer(domain.calls()::hasJob)) {
      throw new BusyException(
          ProblemCode.BUSY,
          "'%s' has another backup or libvirt job in progress".formatted(domain.name()),
          "Try again when it has ended. See: "
              + new DomainAddress(domain.uri(), domain.name()).virsh("domjobinfo"));
    }

    BackupJob job = new BackupJob(domain, caller, request, place, workspace);
    try {
      job.prepareBitmaps();
      job.start(freeze, workspace);
      job.connect();
      return job;
    } catch (IOException | RuntimeException e) {
      try (job) {
        throw e;
      }
    }
  }

  private void prepareBitmaps() throws IOException {
    if (request.bitmaps()) {
      // IDs repeat after a reboot, but each QEMU process gets a new monitor socket.
      FileStat monitor = FileStat.of(runFolder.resolve("monitor.sock"));
      String process =
          live.root().getAttribute("id") + ":" + monitor.inode() + ":" + monitor.modified();
      try {
        plan = bitmaps.prepare(live, process, sizes, request.since());
      } catch (VmException e) {
        // libvirt's access control may forbid monitor commands.
        plan = BackupBitmaps.Plan.without("no bitmap could be added: " + e.getMessage());
      }
    }
  }

  private void start(@Nullable Freeze freeze, VmBackup.Workspace workspace) throws IOException {
    try {
      if (freeze != null) {
        watchdog.report(BackupWatchdog.Event.FREEZING);
        frozen = true;
        if (freeze.begin(Objects.requireNonNull(request.freeze())) > 0) {
          consistency = Consistency.QUIESCED;
        }
      }
      watchdog.check();
      caller.answer(() -> {
        domain.calls().backup().begin(xml());
        return true;
      });
      workspace.atInstant();
    } finally {
      if (freeze != null && freeze.end()) {
        frozen = false;
      }
    }
    if (frozen) {
      throw new VmException(
          "the guest of '%s' did not thaw its file systems".formatted(domain.name()),
          "Run: " + new DomainAddress(domain.uri(), domain.name()).virsh("domfsthaw"));
    }
    lapsed = freeze != null && freeze.hasLapsed();
    watchdog.report(BackupWatchdog.Event.THAWED);
    Definition now = caller.answer(domain::now);
    watchdog.report(BackupWatchdog.Event.BEGUN);
    if (!BackupBitmaps.images(now, sizes).equals(BackupBitmaps.images(live, sizes))) {
      throw ended(domain);
    }
  }

  private Path socket() {
    return runFolder.resolve("varve.sock");
  }

  private String xml() {
    Document document = Xml.empty();
    Element root = document.createElementNS(null, "domainbackup");
    document.appendChild(root);
    root.setAttribute("mode", "pull");
    Element server = Xml.add(root, "server");
    server.setAttribute("transport", "unix");
    server.setAttribute("socket", socket().toString());
    Element disks = Xml.add(root, "disks");
    for (String device : sizes.keySet()) {
      Element disk = Xml.add(disks, "disk");
      disk.setAttribute("name", device);
      disk.setAttribute("backup", "yes");
      disk.setAttribute("type", "file");
      disk.setAttribute("exportname", name + device);
      Xml.add(disk, "driver").setAttribute("type", "qcow2");
      Xml.add(disk, "scratch").setAttribute("file", String.valueOf(scratch.get(device)));
    }
    return Xml.text(document);
  }

  private void connect() throws IOException {
    for (String device : sizes.keySet()) {
      boolean tracked = plan.base() != null && plan.nodes().containsKey(device);
      String export = name + (tracked ? "changes-" : "") + device;
      String changes = tracked ? bitmaps.exportChanges(plan, device, export) : null;
      NbdClient client = connections.open(export, changes == null ? List.of() : List.of(changes));
      exports.put(device, new BackupExport(client, changes, watchdog));
    }
  }

  @Override
  public VmBackup.Image image(String device) {
    return Objects.requireNonNull(exports.get(device));
  }

  @Override
  public Consistency consistency() {
    return lapsed ? Consistency.CRASH : consistency;
  }

  /// An export outlasts its aborted job for a moment, and then returns the guest's newer data.
  @Override
  public void verify() throws IOException {
    try {
      watchdog.check();
      if (!caller.answer(this::isActive)) {
        throw ended(domain);
      }
    } catch (IOException e) {
      // Only once the job has ended does libvirt's state show a crash.
      try {
        end();
        // libvirt deletes a stopped domain's scratch files, which the watchdog takes for a lack of
        // space.
        if (e instanceof ScratchLimitException && caller.answer(domain::state) == VmState.OFF) {
          throw ended(domain);
        }
      } catch (VmException cause) {
        cause.addSuppressed(e);
        throw cause;
      }
      throw e;
    }
  }

  private boolean isActive() throws LibvirtException {
    for (String device : sizes.keySet()) {
      if (!exists(domain, name) || domain.calls().blockJob(device).total() == 0) {
        return false;
      }
    }
    return exists(domain, name);
  }

  /// Ends the job, and fails if the guest has not survived it.
  private void end() throws VmException {
    Optional<GuestFailure> failure =
        caller.answer(() -> {
          abort(domain, name);
          return GuestFailure.of(domain);
        });
    if (failure.isPresent() && !failure.equals(earlierFailure)) {
      throw failure.get().duringRead(domain);
    }
  }

  static VmException ended(Domain domain) {
    return new VmException(
        "the backup job of '%s' ended early: the VM was stopped or changed, or the job was aborted"
            .formatted(domain.name()),
        "Try again.");
  }

  @Override
  public @Nullable String token() {
    return plan.token();
  }

  @Override
  public @Nullable String fullRead() {
    return plan.reason();
  }

  @Override
  public List<String> notes() {
    return Stream.of(
            Stream.ofNullable(place.hazard())
                .map(
                    ("The guest's writes depended on the pool's drive during the read, because %s.")
                        ::formatted),
            Stream.ofNullable(lapsed ? Freeze.LAPSED : null))
        .flatMap(notes -> notes)
        .toList();
  }

  private static boolean exists(Domain domain, String prefix) throws LibvirtException {
    return domain
        .calls()
        .backup()
        .job()
        .filter(xml -> xml.contains("exportname='" + prefix))
        .isPresent();
  }

  /// Ends the job whose exports have this prefix, if there is one.
  static void abort(Domain domain, String prefix) throws LibvirtException, VmException {
    try {
      if (exists(domain, prefix)) {
        domain.calls().backup().abort();
      }
    } catch (LibvirtException e) {
      if (exists(domain, prefix)) {
        throw e;
      }
    }
    for (int polls = 0; exists(domain, prefix); polls++) {
      if (polls == POLLS_UNTIL_ENDED) {
        throw new VmException(
            "the backup job of '%s' does not end".formatted(domain.name()),
            "Check it with virsh domjobinfo.");
      }
      LockSupport.parkNanos(POLL.toNanos());
    }
  }

  /// Like [#close], after the domain was destroyed.
  void disconnect() throws IOException {
    try (watchdog;
        connections) {
      watchdog.report(BackupWatchdog.Event.DONE);
    }
  }

  /// If this fails, the watchdog takes over.
  @Override
  public void close() throws IOException {
    try (watchdog) {
      connections.close();
      end();
      if (!frozen) {
        watchdog.report(BackupWatchdog.Event.DONE);
      }
      deleteScratchFiles();
      if (caller.answer(domain::state) != VmState.OFF) {
        connections.release();
      }
    }
  }
}
