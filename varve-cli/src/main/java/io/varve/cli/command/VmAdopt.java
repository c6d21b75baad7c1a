// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.relocate.AdoptVm;
import io.varve.api.relocate.RelocateOperations;
import io.varve.api.relocate.RelocationReport;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve vm adopt`.
@Command(
    name = "adopt",
    description = {
      "Moves a libvirt VM with all its disks into a pool.",
      "The VM may be running. qcow2 files on the pool's file system are moved without copying, and"
          + " their present state becomes the snapshot 'adopted'. Raw disks, files on other file"
          + " systems, images with internal snapshots and base images that others use are copied,"
          + " and the originals stay. For a running VM, that uses libvirt's block copy.",
      "",
      "Backing files and libvirt's snapshots become Varve snapshots, with their saved memory, and"
          + " libvirt's records of them are deleted. CD-ROMs and other devices that cannot be"
          + " adopted are listed. Encrypted disks are refused. If the command is interrupted, run"
          + " it again.",
      "",
      "A VM with mirrors must be shut down, and continues on them. Mirrors on a backup drive move"
          + " into the pool, and their history also stays on the drive, as a replica.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve vm adopt legacy --pool main --dry-run",
      "  varve vm adopt legacy --pool main",
    })
final class VmAdopt extends Action {
  @Parameters(paramLabel = "DOMAIN", description = "name of the VM in libvirt, or URI#NAME")
  String domain = "";

  @Option(
      names = "--pool",
      paramLabel = "POOL",
      description = "needed if there are several, or if the only one is used for backups")
  @Nullable String pool;

  @Option(
      names = "--name",
      paramLabel = "NAME",
      description = "the name of the VM and its first disk in Varve")
  @Nullable String name;

  @Option(
      names = "--exclude",
      paramLabel = "DEVICE",
      description = "leave this disk as it is, such as vdb; may be repeated")
  List<String> exclude = new ArrayList<>();

  @Option(names = "--copy", description = "copy every file, and leave the originals")
  boolean copy;

  @Option(
      names = {"-n", "--dry-run"},
      description = "show what would be done, and change nothing")
  boolean dryRun;

  @Override
  void run(Session session) {
    RelocationReport report =
        session.call(
            RelocateOperations.ADOPT_VM, new AdoptVm(domain, pool, name, exclude, copy, dryRun));
    RelocationText.answer(session, report, "vm " + report.vm(), "adopted");
  }
}
