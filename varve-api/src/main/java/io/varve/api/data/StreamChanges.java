// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Asks for the changes between two states, with their data.")
public record StreamChanges(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("The name of a snapshot; by default, the disk's current state.") @Nullable String snapshot,
    @Doc("The other state: DISK@NAME, @NAME, DISK, or a snapshot's name if no disk has it.")
        @Nullable String to,
    @Doc("Send the whole content of the first state, without `to`.") boolean full,
    @Doc("Read both states and omit equal 4 KiB blocks.") boolean compare,
    @Doc("Omit the checksum of the result, which reads the whole newer state.") boolean noChecksum,
    @Doc("Add a checksum of the older state, to recognize a copy that was made by other means.")
        boolean baseChecksum) {}
