// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.ApiException;
import io.varve.api.export.AttachDisk;
import io.varve.api.export.ExportOperations;
import io.varve.cli.text.Elapsed;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.NotFoundException;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.Count;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmCloneOutcome;
import io.varve.image.words.ShellWord;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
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
    String vm = source;
    String snapshot = null;
    if (source.contains("@")) {
      VmSnapshots.Point point = VmSnapshots.Point.of(source, null);
      vm = point.vm();
      snapshot = point.snapshot();
    }
    List<VmCloneOutcome> made =
        session.varve().vms().clone(vm, snapshot, CloneNames.of(name, count), full);
    List<String> lines = new ArrayList<>();
    List<Shapes.Shape> shapes = new ArrayList<>();
    for (VmCloneOutcome clone : made) {
      List<String> warnings = new ArrayList<>(clone.warnings());
      boolean served =
          clone.served() && clone.address() != null && attach(session, clone, warnings);
      lines.addAll(lines(session, clone, served, warnings));
      shapes.add(shape(clone).with("served", served).with("warnings", warnings));
    }
    lines.add(
        "%s in %s".formatted(Count.of(made.size(), "VM"), Elapsed.human(Elapsed.since(start))));
    session.answer(Shapes.list("clones", shapes), lines);
  }

  /// The clone of a served VM is served too. If that fails, it still works with its files.
  private static boolean attach(Session session, VmCloneOutcome clone, List<String> warnings) {
    boolean all = true;
    for (CloneOutcome made : clone.disks()) {
      String disk = made.disk().address();
      try {
        session.call(ExportOperations.ATTACH, new AttachDisk(disk, clone.name(), false));
      } catch (ApiException e) {
        all = false;
        warnings.add(
            "The clone opens the file of %s itself: %s. To serve it: varve attach %s --vm %s"
                .formatted(
                    disk, e.problem().detail(), ShellWord.of(disk), ShellWord.of(clone.name())));
      }
    }
    return all;
  }

  private List<String> lines(
      Session session, VmCloneOutcome clone, boolean served, List<String> warnings) {
    List<String> lines = new ArrayList<>();
    lines.add(
        "vm %s: %s clone of %s, %s"
            .formatted(
                clone.name(),
                full ? "full" : "fast",
                source,
                Count.of(clone.disks().size(), "disk")));
    Table files = new Table(Column.left("DISK"), Column.left("FILE"));
    for (CloneOutcome disk : clone.disks()) {
      files.row(disk.disk().address(), disk.disk().file());
    }
    clone.files().forEach(file -> files.row("UEFI variables", file));
    lines.addAll(session.table(files, "  "));
    if (served) {
      lines.add("  its disks come from varve serve, like those of the original");
    }
    if (!clone.left().isEmpty()) {
      lines.add("  writable disks that were not cloned: " + String.join(", ", clone.left()));
    }
    List<String> listed = clone.left().stream().map(device -> "disk " + device).toList();
    for (VmCloneChange change : clone.changes()) {
      if (!listed.contains(change.item())) {
        lines.add(
            "  %s %s: %s".formatted(Shapes.word(change.kind()), change.item(), change.detail()));
      }
    }
    warnings.forEach(warning -> lines.add("  ! " + warning));
    lines.addAll(start(session, clone));
    return lines;
  }

  private static List<String> start(Session session, VmCloneOutcome clone) {
    String address = clone.address();
    if (address != null) {
      return List.of("  start it: " + VmAddress.virsh(address, "start"));
    }
    List<String> lines = new ArrayList<>();
    lines.add("  start it with the original's command line, but with its own MAC addresses,");
    lines.add("  ports, sockets and TPM state, and with");
    for (CloneOutcome disk : clone.disks()) {
      lines.add(
          "    -drive file=$(varve disk path %s),format=qcow2".formatted(disk.disk().address()));
    }
    String expected = expected(session, clone.name());
    if (expected != null) {
      lines.add("    -qmp unix:%s,server=on,wait=off".formatted(expected));
    }
    lines.add(
        "  %s add it: varve vm add %s --qmp SOCKET"
            .formatted(expected == null ? "then" : "with another monitor,", clone.name()));
    return lines;
  }

  /// The monitor socket that Varve expects the clone at; null if the clone was not added.
  private static @Nullable String expected(Session session, String name) {
    try {
      String address = session.varve().vms().show(name).address();
      return address.startsWith(VmAddress.QMP) ? address.substring(VmAddress.QMP.length()) : null;
    } catch (NotFoundException _) {
      return null;
    }
  }

  private static Shapes.Shape shape(VmCloneOutcome clone) {
    return Shapes.shape()
        .with("name", clone.name())
        .with("address", clone.address())
        .with("disks", clone.disks().stream().map(Shapes::copy).toList())
        .with("files", clone.files().stream().map(Object::toString).toList())
        .with("left", clone.left())
        .with("changes", clone.changes().stream().map(VmClone::shape).toList());
  }

  private static Shapes.Shape shape(VmCloneChange change) {
    return Shapes.shape()
        .with("kind", Shapes.word(change.kind()))
        .with("item", change.item())
        .with("detail", change.detail());
  }
}
