// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.file.HangGuard;
import io.varve.engine.model.Consistency;
import io.varve.engine.vm.GuestControl;
import io.varve.engine.vm.NonFileDisk;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmImages.Stop;
import io.varve.engine.vm.VmStartedException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.ffi.libvirt.LibvirtMigration;
import io.varve.image.ImageException;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Reads a running domain through a [BackupJob], and one that is off through [StoppedDisks] or a
/// [ReaderDomain].
record DomainBackup(Domain domain, DomainStorage.Caller caller, GuestControl guest)
    implements VmBackup {
  /// Terraform's provider leaves no metadata, but marks its cloud-init drive and its SCSI disks.
  private static final Pattern TERRAFORM =
      Pattern.compile("(?i)terraform|<serial>cloudinit</serial>|<wwn>05abcd");

  private static final Pattern VAGRANT = Pattern.compile("Vagrantfile|_vagrant_box_image");

  /// A larger medium counts as an installation medium. Seeds and floppies are far smaller.
  private static final long LARGEST_MEDIUM = 64 << 20;

  /// An allowance for data whose mapping QEMU has not written to the image yet.
  private static final long UNFLUSHED = 16 << 20;

  private static final Duration START_POLL = Duration.ofMillis(100);
  private static final int POLLS_UNTIL_STARTED = 6000;

  @Override
  public List<Source> sources() throws VmException {
    Definition definition = caller.answer(domain::ofGuest);
    Definition stored =
        definition.disks().stream().allMatch(DefinedDisk::writable)
            ? definition
            : caller.answer(() -> domain.parse(domain.calls().xml(LibvirtDomain.XML_INACTIVE)));
    List<Source> sources = new ArrayList<>();
    for (DefinedDisk disk : definition.disks()) {
      Optional<String> description = describe(definition, disk);
      if (description.isPresent()) {
        boolean persistent =
            disk.writable()
                || stored
                    .disk(disk.device())
                    .flatMap(each -> describe(stored, each))
                    .equals(description);
        sources.add(
            new Source(
                disk.device(),
                description.get(),
                kind(disk),
                DomainStorage.contains(disk, "encryption"),
                disk.writable(),
                persistent ? obstacle(disk) : "is not in the persistent definition"));
      }
    }
    sources.sort(Comparator.comparing(Source::kind));
    return sources;
  }

  private static Kind kind(DefinedDisk disk) {
    if (disk.isRemovable()) {
      return Kind.MEDIUM;
    }
    return disk.writable() ? Kind.DISK : Kind.READ_ONLY_DISK;
  }

  @Override
  public List<String> otherDependencies() throws VmException {
    Definition definition = caller.answer(domain::ofGuest);
    List<String> all = new ArrayList<>();
    for (String part : List.of("kernel", "initrd", "dtb")) {
      Xml.descendants(definition.root(), "os", part)
          .forEach(file -> all.add("%s (%s)".formatted(part, file.getTextContent().strip())));
    }
    definition.nonFileDisks().stream()
        .filter(each -> definition.disk(each.device()).isEmpty())
        .forEach(each -> all.add("%s (%s)".formatted(each.device(), each.source())));
    return all;
  }

  /// Empty for a drive without a medium.
  private static Optional<String> describe(Definition definition, DefinedDisk disk) {
    return disk.file()
        .map(Path::toString)
        .or(() -> disk.served().map(ServedDisk::source))
        .or(() ->
            definition.nonFileDisks().stream()
                .filter(each -> each.device().equals(disk.device()))
                .map(NonFileDisk::source)
                .findFirst());
  }

  private static @Nullable String obstacle(DefinedDisk disk) {
    if (disk.isVhost() || disk.element().getAttribute("device").equals("lun")) {
      return "is written without QEMU's block layer";
    }
    if (disk.element().getAttribute("type").equals("dir")) {
      return "is a directory";
    }
    if (kind(disk) != Kind.DISK && disk.file().filter(Files::notExists).isPresent()) {
      return "is missing";
    }
    if (disk.isRemovable() && !isSmallFile(disk)) {
      return "counts as an installation medium, which a restore ejects";
    }
    if (DomainStorage.contains(disk, "shareable")) {
      return "is shared with other writers";
    }
    return DomainStorage.contains(disk, "transient") ? "is transient" : null;
  }

  private static boolean isSmallFile(DefinedDisk disk) {
    long length =
        disk.file().filter(Files::isRegularFile).map(file -> file.toFile().length()).orElse(0L);
    return length > 0 && length <= LARGEST_MEDIUM;
  }

  @Override
  public long estimateData(String device) throws IOException {
    try (StoppedDisks disks = inspect(List.of(device))) {
      return disks.image(device).estimateData();
    } catch (ImageException e) {
      // The metadata of a running VM's image may be in the middle of a change.
      throw new VmException(String.valueOf(e.getMessage()), "Try again.", e);
    }
  }

  @Override
  public Scratch scratch(List<String> devices, Pool pool) throws IOException {
    return guest.state() == VmState.OFF
        ? Scratch.NONE
        : scratchPlace(devices, pool, Set.of()).summary();
  }

  private ScratchPlace scratchPlace(List<String> devices, Pool pool, Set<Path> unusable)
      throws IOException {
    Definition live = caller.answer(domain::now);
    Map<String, Long> needs = new HashMap<>();
    for (String device : devices) {
      if (live.disk(device).filter(DefinedDisk::writable).isPresent()) {
        long size = caller.answer(() -> domain.calls().backup().capacity(device));
        needs.put(device, overwritable(device, Math.min(size, ScratchPlace.WINDOW)));
      }
    }
    return ScratchPlace.choose(
        live, BackupJob.runFolder(domain, caller, live), needs, pool, unusable);
  }

  /// QEMU saves only the blocks that have data, so a thin disk needs little.
  private long overwritable(String device, long limit) throws IOException {
    long bytes = UNFLUSHED;
    try (StoppedDisks disks = inspect(List.of(device))) {
      Image image = disks.image(device);
      for (long at = 0; at < image.size() && bytes < limit; at += ScratchPlace.WINDOW) {
        long length = Math.min(ScratchPlace.WINDOW, image.size() - at);
        bytes += (long) image.data(at, length).cardinality() * BLOCK;
      }
      return Math.min(bytes, limit);
    } catch (VmException | ImageException _) {
      // Only QEMU can open it, or its metadata is in the middle of a change.
      return limit;
    }
  }

  @Override
  public long size(String device) throws IOException {
    if (guest.state() != VmState.OFF) {
      return caller.answer(() -> domain.calls().backup().capacity(device));
    }
    if (needsQemu(List.of(device))) {
      return 0;
    }
    try (StoppedDisks disks = inspect(List.of(device))) {
      return disks.image(device).size();
    }
  }

  private boolean needsQemu(List<String> devices) throws VmException {
    return caller.answer(domain::ofGuest).disks().stream()
        .anyMatch(disk -> devices.contains(disk.device()) && !StoppedDisks.supports(disk));
  }

  /// Does not keep the domain from starting.
  private StoppedDisks inspect(List<String> devices) throws IOException {
    return StoppedDisks.open(
        caller.answer(domain::ofGuest), devices, LockMode.FORCE_SHARE, Consistency.OFF);
  }

  @Override
  public @Nullable String manager() throws VmException {
    String xml = caller.answer(() -> domain.calls().xml(0));
    if (VAGRANT.matcher(xml).find()) {
      return "Vagrant";
    }
    return TERRAFORM.matcher(xml).find() ? "Terraform" : null;
  }

  @Override
  public String withImages(String definition) throws IOException {
    return ImageComments.add(definition, caller.answer(domain::ofGuest));
  }

  @Override
  public Reading open(Request request, Workspace workspace) throws IOException {
    cleanUp(request.owner(), false);
    if (guest.state() != VmState.OFF) {
      return beginJob(request, workspace);
    }
    Stop stop = caller.answer(() -> LastStop.of(domain));
    if (stop == Stop.MIGRATED) {
      throw new VmException(
          "'%s' was migrated to another host, which may be writing to its disks"
              .formatted(domain.name()),
          "Protect it on that host, and end its protection here with 'varve vm protect VM --off'."
              + " If it no longer runs there, start it here instead.");
    }
    StartSignal signal = new StartSignal(domain.name());
    try {
      return openStopped(request, workspace, stop, signal);
    } catch (IOException | RuntimeException e) {
      try (signal) {
        signal.check();
        throw e;
      }
    }
  }

  private Reading beginJob(Request request, Workspace workspace) throws IOException {
    Set<Path> unusable = new HashSet<>();
    while (true) {
      ScratchPlace place = scratchPlace(request.devices(), request.pool(), unusable);
      try {
        return BackupJob.begin(
            domain,
            caller,
            request.freeze() == null ? null : guest.freeze(),
            request,
            place,
            workspace);
      } catch (ScratchPlace.UnusableException e) {
        if (!unusable.add(Objects.requireNonNull(place.folder()))) {
          throw e;
        }
      }
    }
  }

  private Reading openStopped(Request request, Workspace workspace, Stop stop, StartSignal signal)
      throws IOException {
    List<String> notes = new ArrayList<>();
    try {
      if (request.yields()) {
        listen(signal, request.owner());
      }
    } catch (AccessDeniedException e) {
      notes.add("The VM could not have started during the read: no access to " + e.getFile() + ".");
    }
    requireOff();
    Definition definition = caller.answer(domain::ofGuest);
    StoppedImageCheck.require(definition, request.devices());
    try {
      if (request.bitmaps()) {
        removeStaleBitmaps(definition, request.owner(), signal);
      }
    } catch (VmStartedException e) {
      throw e;
    } catch (IOException e) {
      notes.add("A bitmap was not removed: %s.".formatted(e.getMessage()));
    }
    boolean lockable =
        definition.disks().stream()
            .filter(disk -> request.devices().contains(disk.device()))
            .allMatch(StoppedDisks::isLockable);
    boolean saved =
        caller.answer(() -> domain.calls().hasManagedSave() || domain.calls().isStoppedBySave());
    // An idle guest on another host looks like one that is off.
    Consistency consistency =
        saved || (!lockable && stop != Stop.REQUESTED) ? Consistency.CRASH : Consistency.OFF;
    if (needsQemu(request.devices())) {
      return new OfflineReading(
          new ReaderDomain(domain, caller, request, workspace, consistency, signal),
          signal,
          !lockable,
          notes);
    }
    StoppedDisks disks =
        signal.guard(
            () ->
                StoppedDisks.open(
                    definition, request.devices(), LockMode.SHARED_READER, consistency),
            opened -> opened);
    // Their locks must not keep the VM from starting for as long as the pool hangs.
    HangGuard.closeIfAbandoned(disks);
    try {
      requireOff();
      workspace.atInstant();
      return new OfflineReading(disks, signal, !disks.isLocked(), notes);
    } catch (IOException | RuntimeException e) {
      try (disks) {
        throw e;
      }
    }
  }

  private void requireOff() throws VmException {
    if (guest.state() != VmState.OFF) {
      throw new VmStartedException(domain.name(), null);
    }
  }

  private void listen(StartSignal signal, UUID owner) throws IOException {
    if (yieldsToStart()) {
      String name = caller.answer(domain.calls()::uuid) + "." + owner;
      StateFolders folders =
          caller.answer(() -> StateFolders.of(domain.uri(), domain.connection()));
      signal.listen(StartRecord.folder(domain.uri(), folders).resolve("reads").resolve(name));
    }
  }

  @Override
  public boolean yieldsToStart() throws VmException {
    return InstalledHook.isCurrent(domain.uri());
  }

  @Override
  public void awaitStart() throws IOException {
    for (int polls = 0; polls < POLLS_UNTIL_STARTED && caller.answer(this::isStarting); polls++) {
      if (Thread.currentThread().isInterrupted()) {
        throw new InterruptedIOException();
      }
      LockSupport.parkNanos(START_POLL.toNanos());
    }
  }

  /// A restore of saved memory is a job.
  private boolean isStarting() throws LibvirtException {
    return domain.calls().migration().cause() == LibvirtMigration.Cause.STARTING
        || (domain.state() != VmState.OFF && domain.calls().hasJob());
  }

  @Override
  public boolean isUnchanged(List<String> devices, String token) throws IOException {
    if (!StoppedDisks.isToken(token) || guest.state() != VmState.OFF || needsQemu(devices)) {
      return false;
    }
    try (StoppedDisks disks = inspect(devices)) {
      return token.equals(disks.token());
    }
  }

  @Override
  public List<String> cleanUp(UUID owner, boolean bitmaps) throws IOException {
    LegacyBitmaps legacy = new LegacyBitmaps(domain, owner);
    caller.answer(() -> {
      BackupJob.abort(domain, BackupBitmaps.prefix(owner));
      legacy.forget();
      return true;
    });
    ScratchPlace.deleteLeftovers(caller.answer(domain::ofGuest), BackupBitmaps.prefix(owner));
    if (bitmaps && guest.state() == VmState.OFF) {
      return removeBitmapsWhileOff(legacy);
    } else if (bitmaps) {
      new BackupBitmaps(domain, caller, owner).removeAll();
    }
    return List.of();
  }

  /// A write to an image that is open on another host would corrupt it.
  private List<String> removeBitmapsWhileOff(LegacyBitmaps own) throws IOException {
    Definition definition = caller.answer(domain::ofGuest);
    Stop stop = caller.answer(() -> LastStop.of(domain));
    List<String> left = new ArrayList<>();
    List<String> throughQemu = new ArrayList<>();
    for (DefinedDisk disk : definition.disks().stream().filter(LegacyBitmaps::supports).toList()) {
      if (stop == Stop.MIGRATED || (stop == Stop.OTHER && !StoppedDisks.isLockable(disk))) {
        left.add(
            "disk %s of '%s' may be in use on another host, so it keeps any bitmap named %s*"
                .formatted(disk.device(), domain.name(), BackupBitmaps.prefix(own.owner())));
      } else if (StoppedDisks.supports(disk)) {
        StoppedDisks.removeBitmaps(definition, disk, own.names(), true);
      } else if (disk.file().filter(Files::notExists).isEmpty()) {
        throughQemu.add(disk.device());
      }
    }
    if (!throughQemu.isEmpty()) {
      caller.answer(() -> {
        ReaderDomain.removeBitmaps(domain, own.owner(), throughQemu);
        return true;
      });
    }
    return left;
  }

  @Override
  public void removeStaleBitmaps(UUID owner) throws IOException {
    if (guest.state() == VmState.OFF && caller.answer(() -> LastStop.of(domain)) != Stop.MIGRATED) {
      try (StartSignal signal = new StartSignal(domain.name())) {
        listen(signal, owner);
        requireOff();
        removeStaleBitmaps(caller.answer(domain::ofGuest), owner, signal);
      }
    }
  }

  private void removeStaleBitmaps(Definition definition, UUID owner, StartSignal signal)
      throws IOException {
    List<String> names = new LegacyBitmaps(domain, owner).names();
    signal.guard(
        () -> {
          for (DefinedDisk disk : definition.disks()) {
            if (LegacyBitmaps.supports(disk)
                && StoppedDisks.supports(disk)
                && StoppedDisks.isLockable(disk)) {
              StoppedDisks.removeBitmaps(definition, disk, names, false);
            }
          }
          return true;
        },
        _ -> () -> {});
  }
}
