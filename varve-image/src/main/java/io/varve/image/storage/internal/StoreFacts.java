// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

/// The capabilities of a directory's file system, probed with real files.
///
/// @param fileSystem the mount type (`ext4`, `xfs`, `nfs4`)
/// @param totalBytes its size; 0 if unknown
/// @param freeBytes free for users without privileges
/// @param blockSize bytes of one block: the unit of holes and of sharing
/// @param punch hole punching is supported, so space freed inside an image can be reclaimed
/// @param reflink files can share blocks
/// @param sparse unwritten ranges take no space, and can be detected
/// @param directIo `O_DIRECT` is supported
/// @param locks open-file-description locks work: images are safe from being opened twice
public record StoreFacts(
    String fileSystem,
    long totalBytes,
    long freeBytes,
    int blockSize,
    boolean punch,
    boolean reflink,
    boolean sparse,
    boolean directIo,
    boolean locks) {}
