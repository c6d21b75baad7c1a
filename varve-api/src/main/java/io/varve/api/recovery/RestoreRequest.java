// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;

@Doc("Names an unfinished restore.")
public record RestoreRequest(@Doc("The name of its VM.") String name) {}
