// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import java.util.List;

/// What a client and the server have agreed on.
///
/// @param name of the disk, as [Exports.Opened] has it
/// @param structured reads are answered in chunks
/// @param extended headers have room for 64-bit lengths
/// @param contexts those of block status; a context's number is its place
record Session(
    String name, Export export, boolean structured, boolean extended, List<String> contexts) {
  Session with(Export other) {
    return new Session(name, other, structured, extended, contexts);
  }
}
