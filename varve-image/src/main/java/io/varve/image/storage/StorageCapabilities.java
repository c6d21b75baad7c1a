// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

/// The optional capabilities of a storage.
///
/// @param punch hole punching is supported
/// @param reflink ranges can be shared with another file on the same file system (FICLONERANGE)
/// @param fixedSize it cannot grow or shrink (a block device)
/// @param sparse holes can be detected
public record StorageCapabilities(
    boolean punch, boolean reflink, boolean fixedSize, boolean sparse) {}
