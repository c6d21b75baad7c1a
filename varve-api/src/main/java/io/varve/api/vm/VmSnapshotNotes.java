// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The description and the clones of a VM's snapshot.")
public record VmSnapshotNotes(
    @Doc("The snapshot.") String name,
    @Doc("Its description.") @Nullable String description,
    @Doc("The VMs that are based on it.") List<String> clones) {}
