// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.export;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.serve.ExportControl;
import io.varve.engine.serve.VhostSockets;
import io.varve.engine.vm.GivenDisk;
import java.nio.file.Path;
import java.util.List;

/// How a VM is configured for a vhost-user socket. It then waits for a server restart indefinitely.
///
/// @param disk the address of the disk or snapshot
record VhostSettings(String disk, Path socket) {
  /// @throws VarveException if the export has no socket
  static VhostSettings of(ExportControl.Export export) {
    Path socket = export.vhostSocket();
    if (socket == null) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "the server has not created the socket "
              + VhostSockets.path(export.socket(), DiskAddress.parse(export.disk())),
          "Check its log. If Varve was upgraded while the server was running, restart the server.");
    }
    return new VhostSettings(export.disk(), socket);
  }

  /// The disk's options for QEMU. A comma in a value is written twice.
  List<String> qemu() {
    String device = GivenDisk.nodeOf(disk);
    return List.of(
        "-chardev 'socket,id=%s-socket,path=%s,reconnect-ms=200'"
            .formatted(device, socket.toString().replace(",", ",,")),
        "-device vhost-user-blk-pci,id=%1$s,chardev=%1$s-socket".formatted(device));
  }

  /// The disk element of a domain. libvirt refuses `<readonly/>` here; the guest learns that from
  /// the server.
  String libvirt() {
    return """
    <disk type='vhostuser' device='disk'>
      <driver name='qemu' type='raw'/>
      <source type='unix' path='%s'>
        <reconnect enabled='yes' timeout='1'/>
      </source>
      <target dev='vda' bus='virtio'/>
    </disk>
    """
        .formatted(ClientSettings.escaped(socket.toString()))
        .strip();
  }
}
