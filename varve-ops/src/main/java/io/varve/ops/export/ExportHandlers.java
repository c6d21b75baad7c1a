// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.export;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.export.AttachDisk;
import io.varve.api.export.AttachedDisk;
import io.varve.api.export.DetachDisk;
import io.varve.api.export.DetachedDisk;
import io.varve.api.export.DiskExport;
import io.varve.api.export.ExportOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.ExportConfig;
import io.varve.engine.serve.ExportControl;
import io.varve.engine.serve.VhostSockets;
import io.varve.ops.Handler;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.auth.Authorization;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.scrub.SnapshotDamage;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Lists and adds exports. A VM's definition is changed by the process that runs the handler, since
/// the server's user may have no access to libvirt.
public final class ExportHandlers {
  private ExportHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(ExportOperations.LIST, (_, context) -> list(context));
    handlers.add(ExportOperations.ATTACH, ExportHandlers::attach);
    handlers.add(
        ExportOperations.ATTACH_TO_VM,
        (request, context) -> {
          String disk = word(request.pool(), request.disk());
          return attach(
              new AttachDisk(disk, request.vm(), request.live(), request.vhost()), context);
        });
    Handler<DetachDisk, DetachedDisk> detach =
        (request, context) ->
            new Detach(context, permitted(request, context), request.force())
                .run(vm(request.vm(), context), request.live());
    handlers.add(ExportOperations.SERVE_VM, VmSwitch::run);
    handlers.add(ExportOperations.DETACH, detach);
    handlers.add(ExportOperations.DETACH_FROM_VM, detach);
    handlers.add(
        ExportOperations.DETACH_WORD,
        (request, context) ->
            new Detach(context, request.word(), request.force())
                .run(vm(request.vm(), context), request.live()));
  }

  private static @Nullable String vm(@Nullable String name, OperationContext context) {
    return name == null ? null : new LibvirtDomains(context).vmOrDomain(name);
  }

  private static String word(@Nullable String pool, String disk) {
    return pool == null ? disk : pool + "/" + disk;
  }

  /// The server resolves a word in all pools, so it is confined to the caller's pools here.
  private static String permitted(DetachDisk request, OperationContext context) {
    String word = word(request.pool(), request.disk());
    if (!context.caller().isLimitedToPools()) {
      return word;
    }
    if (ExportConfig.isPattern(word)) {
      Authorization.require(context.caller(), Permission.ADMINISTER, "a pattern");
    }
    DiskAddress address = DiskAddress.parse(word);
    String pool = address.pool();
    if (pool == null) {
      return context.internals().diskHost().find(address).address().toString();
    }
    Authorization.requirePool(context.caller(), pool);
    return word;
  }

  private static List<DiskExport> list(OperationContext context) {
    List<String> pools = context.internals().poolNames();
    return context.internals().diskHost().exports().list().stream()
        .filter(export -> pools.contains(DiskAddress.parse(export.disk()).pool()))
        .map(export ->
            new DiskExport(
                export.disk(),
                new ClientSettings(export).uri(),
                export.socket().toString(),
                Objects.toString(export.vhostSocket(), null),
                export.size(),
                export.writable(),
                export.clients()))
        .toList();
  }

  static void requireVm(boolean live, @Nullable String vm) {
    if (live && vm == null) {
      throw ApiException.usage("`live` needs a VM", "add `vm` VM");
    }
  }

  /// Exports a disk. If its VM cannot be changed, a new export is removed again.
  public static AttachedDisk attach(AttachDisk request, OperationContext context)
      throws IOException {
    String vm = vm(request.vm(), context);
    if (vm != null && request.disk().contains("@")) {
      throw ApiException.usage(
          "`vm` takes a disk, not a snapshot", "omit `vm` and use the printed options");
    }
    requireVm(request.live(), vm);

    DiskHost host = context.internals().diskHost();
    ExportControl server = host.exports();
    // Resolved here, where only the caller's pools are visible.
    String disk =
        ExportConfig.isPattern(request.disk())
            ? request.disk()
            : host.find(DiskAddress.parse(request.disk())).address().toString();
    if (disk.contains("@") && !ExportConfig.isPattern(disk)) {
      new SnapshotDamage(context.varve(), DiskAddress.parse(disk))
          .in(0, Long.MAX_VALUE)
          .ifPresent(e ->
              context.warn("clients read it as it is: %s. %s".formatted(e.reason(), e.cure())));
    }
    if (vm == null && !request.vhost()) {
      return result(server.attach(disk), null, null, Change.NONE);
    }
    boolean existed = server.list().stream().anyMatch(each -> each.disk().equals(disk));
    ExportControl.Export export = server.attach(disk);
    try {
      VhostSettings vhost = request.vhost() ? VhostSettings.of(export) : null;
      Path socket = vhost == null ? export.socket() : vhost.socket();
      return result(
          export,
          vhost,
          vm,
          vm == null ? Change.NONE : change(host, vm, export, socket, request.live()));
    } catch (VarveException e) {
      if (!existed) {
        undo(server, disk, e);
      }
      throw e;
    }
  }

  private static void undo(ExportControl server, String disk, VarveException cause)
      throws IOException {
    try {
      server.detach(disk, false);
    } catch (VarveException second) {
      throw new RefusedException(
          cause.code(),
          "%s; %s stays exported: %s".formatted(cause.reason(), disk, second.reason()),
          cause.cure(),
          cause);
    }
  }

  /// What happened to the VM; see [AttachedDisk].
  private record Change(
      @Nullable String device,
      boolean live,
      @Nullable String reason,
      @Nullable String cure,
      boolean restartNeeded,
      boolean hotPluggable) {
    static final Change NONE = new Change(null, false, null, null, false, false);
  }

  private static Change change(
      DiskHost host, String vm, ExportControl.Export export, Path socket, boolean live) {
    DiskAddress disk = DiskAddress.parse(export.disk());
    if (live) {
      DiskHost.Given given = host.give(vm, disk, socket);
      return new Change(given.device(), given.now(), given.why(), given.cure(), false, false);
    }
    DiskHost.Defined defined = host.define(vm, disk, socket, true);
    return new Change(defined.device(), false, null, null, defined.running(), defined.free());
  }

  /// @param vhost null for NBD
  private static AttachedDisk result(
      ExportControl.Export export,
      @Nullable VhostSettings vhost,
      @Nullable String vm,
      Change change) {
    ClientSettings settings = new ClientSettings(export);
    return new AttachedDisk(
        export.disk(),
        settings.uri(),
        vhost == null ? "nbd" : VhostSockets.PROTOCOL,
        (vhost == null ? export.socket() : vhost.socket()).toString(),
        Objects.toString(export.vhostSocket(), null),
        export.size(),
        export.writable(),
        export.clients(),
        export.refused(),
        vhost == null ? settings.qemu() : vhost.qemu(),
        vhost == null ? settings.libvirt() : vhost.libvirt(),
        vm,
        change.device,
        change.live,
        change.reason,
        change.cure,
        change.restartNeeded,
        change.hotPluggable);
  }
}
