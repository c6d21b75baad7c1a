// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;

@Doc("What a resize would do.")
public record ResizePreview(
    @Doc("The disk, as POOL/NAME.") String disk,
    @Doc("Its size now.") long size,
    @Doc("Its size afterwards; if that is smaller, the data beyond it is lost.") long newSize) {}
