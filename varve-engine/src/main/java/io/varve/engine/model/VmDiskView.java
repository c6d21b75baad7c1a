// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// A disk of a VM.
///
/// @param device how the VM names it; empty if the VM is unreachable
/// @param file the file that the VM has open, or will open when it starts
/// @param disk the disk's address, or null if it is not in a pool
public record VmDiskView(String device, Path file, @Nullable String disk) {}
