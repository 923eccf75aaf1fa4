// Package inside gives package sharded the parts of a placement that are not public.
package inside
