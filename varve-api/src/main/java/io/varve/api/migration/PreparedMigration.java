// SPDX-License-Identifier: Apache-2.0
package io.varve.api.migration;

import io.varve.api.Doc;
import java.util.List;
import java.util.Map;

@Doc("A migration, and how the target's QEMU reaches the disks.")
public record PreparedMigration(
    VmMigration migration,
    @Doc("The NBD socket on the target.") String socket,
    @Doc("The names of the exports at that socket.") List<String> exports,
    @Doc("For each other disk, the file that the target's QEMU must open.")
        Map<String, String> files,
    @Doc("For each disk that the guest has over vhost-user-blk, its socket on the target.")
        Map<String, String> vhostSockets) {}
