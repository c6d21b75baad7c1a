// SPDX-License-Identifier: Apache-2.0

/// The hash, cipher and authenticator of backups, from OpenSSL's libcrypto.
package io.varve.ffi.crypto;
