// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.Consistency;
import io.varve.engine.vm.GuestControl;
import io.varve.engine.vm.NonFileDisk;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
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

  @Override
  public List<Source> sources() throws VmException {
    Definition definition = caller.answer(domain::ofGuest);
    List<Source> sources = new ArrayList<>();
    for (DefinedDisk disk : definition.disks()) {
      if (disk.writable()
          && !disk.element().getAttribute("device").equals("floppy")
          && Xml.child(disk.element(), "source").isPresent()) {
        sources.add(
            new Source(
                disk.device(),
                describe(definition, disk),
                DomainStorage.contains(disk, "encryption"),
                BackupBitmaps.supports(disk),
                obstacle(disk)));
      }
    }
    return sources;
  }

  private static String describe(Definition definition, DefinedDisk disk) {
    return disk.file()
        .map(Path::toString)
        .or(() -> disk.served().map(ServedDisk::source))
        .or(() ->
            definition.nonFileDisks().stream()
                .filter(each -> each.device().equals(disk.device()))
                .map(NonFileDisk::source)
                .findFirst())
        .orElse("no medium");
  }

  private static @Nullable String obstacle(DefinedDisk disk) {
    if (disk.isVhost() || disk.element().getAttribute("device").equals("lun")) {
      return "is written without QEMU's block layer";
    }
    if (DomainStorage.contains(disk, "shareable")) {
      return "is shared with other writers";
    }
    return DomainStorage.contains(disk, "transient") ? "is transient" : null;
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
  public Reading open(Request request, Workspace workspace) throws IOException {
    cleanUp(request.owner(), false);
    if (guest.state() != VmState.OFF) {
      return BackupJob.begin(
          domain, caller, request.freeze() == null ? null : guest.freeze(), request, workspace);
    }
    boolean saved =
        caller.answer(() -> domain.calls().hasManagedSave() || domain.calls().isStoppedBySave());
    Consistency consistency = saved ? Consistency.CRASH : Consistency.OFF;
    if (needsQemu(request.devices())) {
      return new ReaderDomain(domain, caller, request, workspace, consistency);
    }
    StoppedDisks disks =
        StoppedDisks.open(
            caller.answer(domain::ofGuest), request.devices(), LockMode.SHARED_READER, consistency);
    try {
      if (guest.state() != VmState.OFF) {
        throw new VmException("'%s' has just been started".formatted(domain.name()), "Try again.");
      }
      workspace.atInstant();
      return disks;
    } catch (IOException | RuntimeException e) {
      try (disks) {
        throw e;
      }
    }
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
  public void cleanUp(UUID owner, boolean bitmaps) throws IOException {
    BackupBitmaps own = new BackupBitmaps(domain, owner);
    caller.answer(() -> {
      BackupJob.abort(domain, own.prefix());
      own.forget();
      return true;
    });
    if (bitmaps && guest.state() == VmState.OFF) {
      StoppedDisks.removeBitmaps(caller.answer(domain::ofGuest), own.names());
    } else if (bitmaps) {
      caller.answer(() -> {
        own.remove(own.names());
        return true;
      });
      BackupJob.removeMarker(domain, caller, own);
    }
  }
}
