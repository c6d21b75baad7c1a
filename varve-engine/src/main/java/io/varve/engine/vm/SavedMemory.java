// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.nio.file.Path;

/// Guest memory that was saved to [SwitchOrder#memory()].
///
/// @param program the value of [RunningVm#program()] when it was saved
/// @param definition the value of [RunningVm#definition()] when it was saved
public record SavedMemory(Path file, String program, String definition) {}
