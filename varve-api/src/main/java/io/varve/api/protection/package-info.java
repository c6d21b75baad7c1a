// SPDX-License-Identifier: Apache-2.0
/// Protecting a VM with one request, and the status of that protection.
package io.varve.api.protection;
