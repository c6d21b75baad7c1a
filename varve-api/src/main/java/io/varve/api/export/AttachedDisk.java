// SPDX-License-Identifier: Apache-2.0
package io.varve.api.export;

import io.varve.api.Doc;
import io.varve.api.Located;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("An export, and how a VM uses it.")
public record AttachedDisk(
    String disk,
    @Doc("The NBD address, whatever the protocol.") String uri,
    @Doc("The protocol that socket, qemu and libvirt are for: nbd or vhost.") String protocol,
    String socket,
    @Doc("The disk's vhost-user socket, if it has one.") @Nullable String vhostSocket,
    long size,
    boolean writable,
    int clients,
    @Doc("Processes that cannot reconnect, because the disk has changed since a forced detach.")
        List<Long> refused,
    @Doc("Options for QEMU.") List<String> qemu,
    @Doc("A disk element for libvirt.") String libvirt,
    @Nullable String vm,
    @Doc("The VM's name for the device.") @Nullable String device,
    @Doc("The running guest has the disk now.") boolean live,
    @Doc("Why the guest gets it only at its next start.") @Nullable String reason,
    @Doc("What remains to be done.") @Nullable String cure,
    @Doc("The VM is running, and sees its new definition after a shutdown and start.")
        boolean restartNeeded,
    @Doc("The disk could be hot-plugged now.") boolean hotPluggable)
    implements Located {

  @Override
  public String location() {
    return "/exports/" + disk;
  }
}
