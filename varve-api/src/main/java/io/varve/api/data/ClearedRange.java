// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;

@Doc("A range that was zeroed or discarded.")
public record ClearedRange(
    @Doc("The disk, as it was given.") String disk,
    @Doc("The first byte.") long offset,
    @Doc("The number of bytes.") long length) {}
