// SPDX-License-Identifier: Apache-2.0

/// Certificates and keys for the TLS connections of Varve's own modules.
package io.varve.nbd.tls;
