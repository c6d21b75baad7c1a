// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

/// Something that an administrator should be told about.
///
/// @param subject a pool, a disk's address, `VM NAME` or `host NAME`
/// @param cure empty if none is known
public record Failure(String subject, String message, String cure) {}
