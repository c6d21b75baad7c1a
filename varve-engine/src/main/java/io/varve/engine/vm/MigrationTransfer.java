// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.file.Path;
import java.util.Map;

/// A live migration that a hypervisor carries out.
///
/// @param tunnel a local socket that leads to the target's hypervisor
/// @param hypervisor the URI to open there
/// @param files the target's path of each active layer, by its path here
/// @param sockets the target's NBD socket, by its path here
public record MigrationTransfer(
    Path tunnel, String hypervisor, Map<Path, Path> files, Map<Path, Path> sockets) {}
