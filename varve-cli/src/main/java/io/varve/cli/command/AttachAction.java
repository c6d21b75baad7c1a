// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.serve.DiskHost;
import io.varve.server.client.RunningServer;
import java.util.List;
import java.util.function.Consumer;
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
      "With --vm, Varve changes the VM's libvirt definition instead: from its next",
      "start, the VM gets the disk from the server. If the VM has the disk as a file,",
      "the device stays the same to the guest. The command fails if QEMU's user may not",
      "open the server's socket. 'varve detach DISK --vm VM' undoes the change.",
      "",
      "With --live, the disk is also hot-plugged into a running VM. A VM that has the",
      "disk's file open keeps the file until it is shut down. Plain QEMU has no stored",
      "definition, so its next start needs the options that are printed without --vm.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve attach shop",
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

  @Override
  void run(Session session) {
    if (vm != null && disk.contains("@")) {
      throw new UsageException(
          "--vm takes a disk, not a snapshot", "omit --vm and use the printed options");
    }
    requireVm(live, vm);
    RunningServer server = RunningServer.of(session.varve());
    attach(server, disk, export -> use(session, server, export));
  }

  /// Exports a disk and runs an action. If the action fails, a new export is removed again.
  static void attach(RunningServer server, String disk, Consumer<RunningServer.Export> action) {
    List<String> before = server.exports().stream().map(RunningServer.Export::disk).toList();
    RunningServer.Export export = server.attach(disk);
    try {
      action.accept(export);
    } catch (VarveException e) {
      if (!before.contains(export.disk())) {
        try {
          server.detach(export.disk(), false);
        } catch (VarveException second) {
          throw new RefusedException(
              e.code(),
              "%s; %s stays exported: %s".formatted(e.reason(), export.disk(), second.reason()),
              e.cure(),
              e);
        }
      }
      throw e;
    }
  }

  private void use(Session session, RunningServer server, RunningServer.Export export) {
    for (long process : export.refused()) {
      session.note(
          "! process %d cannot reconnect: the disk has changed since 'detach --force'. Stop that process and start its VM again"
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

  /// Shared with `detach`.
  static void requireVm(boolean live, @Nullable String vm) {
    if (live && vm == null) {
      throw new UsageException("--live needs a VM", "add --vm VM");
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
