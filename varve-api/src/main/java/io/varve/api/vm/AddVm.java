// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("Registers a VM.")
public record AddVm(
    @Doc("Its name in Varve.") String name,
    @Doc(
            "`libvirt:DOMAIN`, `qmp:SOCKET` or `serve:SOCKET#POOL/DISK`; sockets are "
                + "absolute paths on the server.")
        String address) {}
