// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.file.Path;

/// A directory whose files a hypervisor lists as volumes, and offers to delete.
///
/// @param removal the command that makes it forget the directory, and deletes no file
public record StoragePool(String name, Path directory, String removal) {}
