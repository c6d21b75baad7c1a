// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;

@Doc("A range that differs between two states.")
public record ChangedRange(
    @Doc("Its first byte.") long start,
    @Doc("Its length.") long length,
    @Doc("What it contains in the newer state.") ChangeKind kind) {}
