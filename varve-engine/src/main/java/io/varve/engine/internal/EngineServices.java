// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal;

import io.varve.engine.Clones;
import io.varve.engine.Diffs;
import io.varve.engine.Disks;
import io.varve.engine.Snapshots;
import io.varve.engine.Vms;

/// The services that schedules and replication are built on.
public record EngineServices(
    Disks disks, Snapshots snapshots, Clones clones, Diffs diffs, Vms vms) {}
