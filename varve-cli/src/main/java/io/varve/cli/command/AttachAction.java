// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.engine.serve.DiskHost;
import io.varve.server.client.RunningServer;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve attach`: lets the server have a disk, and tells how a VM gets it.
@Command(
    name = "attach",
    description = {
      "Lets the running server give a disk to VMs, and prints what to paste: the NBD address,",
      "options of QEMU, and the disk of a libvirt domain. A snapshot can be read, not written.",
      "The server keeps it in mind: after a restart it serves the same disks.",
      "",
      "With --vm the definition of that VM is changed, and nothing is left to paste: from its next",
      "start on it has the disk from the server. A disk that it has by its file so far stays the",
      "same device to the guest. 'varve detach DISK --vm VM' turns that back.",
      "",
      "With --live a guest that runs gets the disk at once, too. One that has the disk's file open",
      "keeps that until the VM was shut down, and you are told so.",
      "",
      "Plain QEMU keeps no definition. With --live its guest has the disk until the VM ends. The",
      "next start needs the options that are printed without --vm.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve attach shop",
      "  varve attach shop@monday     # to look into it",
    })
final class AttachAction extends Action {
  @Parameters(paramLabel = "DISK[@SNAPSHOT]")
  String disk = "";

  @Option(
      names = "--vm",
      paramLabel = "VM",
      description = "gives it to this VM: a name of 'varve vm list', or a domain of libvirt")
  @Nullable String vm;

  @Option(names = "--live", description = "with --vm: the guest gets it now, if it runs")
  boolean live;

  @Override
  void run(Session session) {
    if (vm != null && disk.contains("@")) {
      throw new UsageException(
          "--vm takes a disk, and no snapshot", "leave --vm out, and paste what is printed");
    }
    requireVm(live, vm);
    RunningServer server = RunningServer.of(session.varve());
    RunningServer.Export export = server.attach(disk);
    for (long process : export.refused()) {
      session.note(
          "! process %d does not get this disk, which has changed since 'detach --force'. End that process, then start its VM again"
              .formatted(process));
    }
    AttachText text = new AttachText(export);
    Shapes.Shape shape =
        Shapes.shape()
            .with("disk", export.disk())
            .with("uri", export.uri())
            .with("socket", export.socket())
            .with("writable", export.writable())
            .with("refused", export.refused())
            .with("qemu", text.qemu())
            .with("libvirt", text.libvirt());
    if (vm == null) {
      session.answer(shape, lines(export, text));
      return;
    }
    if (live) {
      DiskHost.Given given = server.give(session.varve(), vm, export.disk());
      session.answer(
          shape
              .with("vm", vm)
              .with("device", given.device())
              .with("live", given.now())
              .with("reason", given.why()),
          AttachText.given(vm, export.disk(), given));
      return;
    }
    RunningServer.Defined defined = server.define(session.varve(), vm, export.disk(), true);
    session.answer(
        shape.with("vm", vm).with("device", defined.device()),
        AttachText.defined(vm, export.disk(), defined));
  }

  /// For both ways.
  static void requireVm(boolean live, @Nullable String vm) {
    if (live && vm == null) {
      throw new UsageException("--live needs a VM", "name it: --vm VM");
    }
  }

  private static List<String> lines(RunningServer.Export export, AttachText text) {
    return String.join(
            "\n",
            export.uri(),
            "",
            "QEMU:",
            "  " + String.join(" \\\n  ", text.qemu()),
            "",
            "libvirt, in <devices>:",
            text.libvirt().indent(2))
        .lines()
        .toList();
  }
}
