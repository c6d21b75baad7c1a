// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;

@Doc("What applying a stream would discard.")
public record ApplyPreview(
    @Doc("The disk, as POOL/NAME.") String disk,
    @Doc("True if changes since the disk's last snapshot would be lost.")
        boolean discardsChanges) {}
