// Package jsonobjects reads the files that are imported into cluster state and maps: JSON objects that follow each other, or
// form one array. To a json.Decoder it adds a limit of memory and the numbers of lines. It refuses what that would misread,
// because an import overwrites good data: a repeated name, and strings that are not UTF-8.
package jsonobjects
