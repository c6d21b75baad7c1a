// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;

@Doc("The file that a VM opens for a disk. It changes with each snapshot and revert.")
public record DiskPath(
    @Doc("The disk, as POOL/NAME.") String disk,
    @Doc("Its active layer on the server.") String file) {}
