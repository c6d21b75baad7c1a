// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import java.util.List;

/// What a server tells of a disk.
///
/// @param description a line for people, empty for none
/// @param size bytes
/// @param flags the bits that the protocol calls transmission flags
/// @param longestRequest bytes of one read or write at most
/// @param structured reads are answered in chunks
/// @param extended headers have room for 64-bit lengths
/// @param contexts those of block status, by their full names
public record ExportDetails(
    String name,
    String description,
    long size,
    int flags,
    BlockSizes blocks,
    int longestRequest,
    boolean structured,
    boolean extended,
    List<String> contexts) {
  ExportDetails withSize(long bytes) {
    return new ExportDetails(
        name, description, bytes, flags, blocks, longestRequest, structured, extended, contexts);
  }

  ExportDetails limitedTo(int requestBytes) {
    int longest = Math.min(longestRequest, requestBytes);
    return new ExportDetails(
        name, description, size, flags, blocks, longest, structured, extended, contexts);
  }

  /// With the line from the server's list, where it told none with the disk itself.
  ExportDetails describedAs(String listed) {
    return new ExportDetails(
        name,
        description.isEmpty() ? listed : description,
        size,
        flags,
        blocks,
        longestRequest,
        structured,
        extended,
        contexts);
  }
}
