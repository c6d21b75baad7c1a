// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Asks which ranges differ between two states of one tree.")
public record ListChanges(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("The name of a snapshot; by default, the disk's current state.") @Nullable String snapshot,
    @Doc("The other state: DISK@NAME, @NAME, DISK, or a snapshot's name if no disk has it.")
        @Nullable String to,
    @Doc("List the whole content of the first state, without `to`.") boolean full,
    @Doc("Read both states and omit equal 4 KiB blocks; requires the role operator.")
        boolean compare,
    @Doc("The maximum number of entries to return; all by default.") @Nullable Integer limit,
    @Doc("The number of entries to skip.") @Nullable Integer offset) {}
