// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.export.AttachDisk;
import io.varve.api.export.AttachedDisk;
import io.varve.api.export.ExportOperations;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve attach`: exports a disk from the server, and optionally adds it to a VM.
@Command(
    name = "attach",
    description = {
      "Exports a disk from the running server.",
      "Prints the NBD address, the QEMU options and the libvirt disk element to use.",
      "Snapshots are exported read-only. Exports persist across server restarts.",
      "",
      "With --vhost, the settings are for vhost-user-blk. It is faster than NBD,",
      "because the server reads the guest's requests from shared memory. The VM needs",
      "shared memory, and libvirt cannot throttle, resize or snapshot such a disk.",
      "",
      "With --vm, Varve changes the VM's libvirt definition instead: from its next",
      "start, the VM gets the disk from the server. If the VM has the disk as a file,",
      "the device stays the same to the guest. The command warns if QEMU's user may not",
      "open the server's socket. With --vhost it also gives the VM shared memory, and",
      "lists what the disk loses. 'varve detach DISK --vm VM' undoes the changes.",
      "",
      "With --live, the disk is also hot-plugged into a running VM. A VM that has the",
      "disk's file open keeps the file until it is shut down. Plain QEMU has no stored",
      "definition, so its next start needs the options that are printed without --vm.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve attach shop",
      "  varve attach shop --vhost",
      "  varve attach shop@monday     # read-only",
    })
final class AttachAction extends Action {
  @Parameters(paramLabel = "DISK[@SNAPSHOT]")
  String disk = "";

  @Option(
      names = "--vm",
      paramLabel = "VM",
      description = "add it to this VM (a name in 'varve vm list', or a libvirt domain)")
  @Nullable String vm;

  @Option(names = "--live", description = "with --vm: also hot-plug it into the running VM")
  boolean live;

  @Option(names = "--vhost", description = "use vhost-user-blk instead of NBD")
  boolean vhost;

  @Override
  void run(Session session) {
    AttachedDisk result =
        session.call(ExportOperations.ATTACH, new AttachDisk(disk, vm, live, vhost));
    for (long process : result.refused()) {
      session.note(
          "! process %d cannot reconnect: the disk has changed since it was disconnected. Stop that process and start its VM again"
              .formatted(process));
    }
    AttachText text = new AttachText(result);
    session.answer(result, vm == null ? text.settings() : live ? text.plugged() : text.defined(vm));
  }
}
