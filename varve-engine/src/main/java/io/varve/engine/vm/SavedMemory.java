// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.file.Path;
import java.util.Set;

/// Guest memory that was saved to [SwitchOrder#memory()].
///
/// @param program the value of [RunningVm#program()] when it was saved
/// @param definition the value of [RunningVm#definition()] when it was saved
/// @param devices the drives whose contents were saved with it, and which have other files now
public record SavedMemory(Path file, String program, String definition, Set<String> devices) {
  public SavedMemory(Path file, String program, String definition) {
    this(file, program, definition, Set.of());
  }
}
