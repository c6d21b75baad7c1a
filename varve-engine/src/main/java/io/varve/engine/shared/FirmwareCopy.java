// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.shared;

import java.time.Instant;

/// Identifies the copy of a VM's UEFI variables and TPM state in the pool of its first disk.
///
/// @param digest the SHA-256 of the copy, in hexadecimal
/// @param time when the files were found changed, and copied
public record FirmwareCopy(String digest, Instant time) {}
