// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import java.util.List;

@Doc("The snapshots that a selection found.")
public record SnapshotSelection(
    @Doc("Those that can be deleted, as POOL/DISK@NAME.") List<String> snapshots,
    @Doc("Those that were left out because they are held or have clones.") List<String> skipped) {}
