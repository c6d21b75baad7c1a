// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.disk.DiskCopy;
import io.varve.api.vm.CloneVm;
import io.varve.api.vm.ClonedVm;
import io.varve.api.vm.ClonedVms;
import io.varve.api.vm.VmOperations;
import io.varve.cli.text.Elapsed;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.model.Count;
import io.varve.ops.vm.VmAddresses;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm clone`.
@Command(
    name = "clone",
    description = {
      "Creates a VM from a snapshot of another VM.",
      "The clone gets fast clones of the disks (full clones with --full) and a copy of",
      "the UEFI variables. Without @SNAP, Varve takes a snapshot first; if the VM is",
      "running, the clone boots as after a power failure.",
      "",
      "A libvirt clone is defined in libvirt and added to Varve. It gets its own UUID,",
      "MAC addresses, VM generation ID, TPM, ports, sockets and log files. Devices that",
      "cannot be shared, such as host devices and writable disks outside pools, are",
      "dropped. The output lists these changes. For plain QEMU, it lists the options to",
      "start the clone with.",
      "",
      "The guest keeps its host name, static IP addresses, SSH host keys, machine-id",
      "and file system UUIDs. Change them before both VMs join the same network, for",
      "example with virt-sysprep or cloud-init.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve vm clone shop@clean test",
      "  varve vm clone shop test --full",
      "  varve vm clone shop@clean desk --count 20     # desk-001 to desk-020",
    })
final class VmClone extends Action {
  @Parameters(index = "0", paramLabel = "VM[@SNAP]")
  String source = "";

  @Parameters(index = "1", paramLabel = "NEW", description = "name of the clone and its disks")
  String name = "";

  @Option(names = "--full", description = "copy all data, for an independent clone")
  boolean full;

  @Option(
      names = {"-n", "--count"},
      paramLabel = "N",
      defaultValue = "1",
      description = "create N clones, NEW-001 to NEW-N")
  int count;

  @Override
  void run(Session session) {
    long start = System.nanoTime();
    VmSnapshots.Point point = source.contains("@") ? VmSnapshots.Point.of(source, null) : null;
    ClonedVms made =
        point == null
            ? session.call(VmOperations.CLONE, new CloneVm(source, null, name, full, count))
            : session.call(
                VmOperations.CLONE_SNAPSHOT,
                new CloneVm(point.vm(), point.snapshot(), name, full, count));
    List<String> lines = new ArrayList<>();
    made.clones().forEach(clone -> lines.addAll(lines(session, clone)));
    lines.add(
        "%s in %s"
            .formatted(Count.of(made.clones().size(), "VM"), Elapsed.human(Elapsed.since(start))));
    session.answer(made, lines);
  }

  private List<String> lines(Session session, ClonedVm clone) {
    List<String> lines = new ArrayList<>();
    lines.add(
        "vm %s: %s clone of %s, %s"
            .formatted(
                clone.name(),
                full ? "full" : "fast",
                source,
                Count.of(clone.disks().size(), "disk")));
    Table files = new Table(Column.left("DISK"), Column.left("FILE"));
    for (DiskCopy disk : clone.disks()) {
      files.row(disk.disk().address(), disk.disk().file());
    }
    clone.files().forEach(file -> files.row("UEFI variables", file));
    lines.addAll(session.table(files, "  "));
    if (clone.served()) {
      lines.add("  its disks come from varve serve, like those of the original");
    }
    if (!clone.left().isEmpty()) {
      lines.add("  writable disks that were not cloned: " + String.join(", ", clone.left()));
    }
    List<String> listed = clone.left().stream().map(device -> "disk " + device).toList();
    lines.addAll(
        VmText.changes(
            clone.changes().stream().filter(each -> !listed.contains(each.item())).toList()));
    clone.warnings().forEach(warning -> lines.add("  ! " + warning));
    lines.addAll(start(clone));
    return lines;
  }

  private static List<String> start(ClonedVm clone) {
    String address = clone.address();
    if (address != null) {
      return List.of("  start it: " + VmAddresses.virsh(address, "start"));
    }
    List<String> lines = new ArrayList<>();
    lines.add("  start it with the original's command line, but with its own MAC addresses,");
    lines.add("  ports, sockets and TPM state, and with");
    for (DiskCopy disk : clone.disks()) {
      lines.add(
          "    -drive file=$(varve disk path %s),format=qcow2".formatted(disk.disk().address()));
    }
    String expected = clone.monitorSocket();
    if (expected != null) {
      lines.add("    -qmp unix:%s,server=on,wait=off".formatted(expected));
    }
    lines.add(
        "  %s add it: varve vm add %s --qmp SOCKET"
            .formatted(expected == null ? "then" : "with another monitor,", clone.name()));
    return lines;
  }
}
