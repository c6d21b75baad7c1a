// SPDX-License-Identifier: Apache-2.0
/// The files in the guest file systems of snapshots.
package io.varve.api.files;
