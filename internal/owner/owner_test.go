package owner_test

import (
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/owner"
)

const id = "c9bf9e57-1685-4c89-bafb-ff5af830be8a"

func TestATokenHasTheNameOfItsOwner(t *testing.T) {
	for _, name := range []string{"", "web-7", "ns/pod-1", "a/" + id, "Köln"} {
		require.Equal(t, name, owner.Name(owner.Token(name, uuid.MustParse(id))))
	}
	require.Equal(t, id, owner.Token("", uuid.MustParse(id)))
	require.Equal(t, "web-7/"+id, owner.Token("web-7", uuid.MustParse(id)))
}

func TestACompletedTokenStillNamesItsOwner(t *testing.T) {
	for _, name := range []string{"", "web-7", "ns/pod-1"} {
		token := owner.Token(name, uuid.MustParse(id))
		require.False(t, owner.IsCompleted(token))
		require.True(t, owner.IsCompleted(owner.Completed(token)))
		require.Equal(t, name, owner.Name(owner.Completed(token)))
	}
	for _, value := range []string{"", "/completed", "job/completed", id, "x" + id + "/completed", id + "/completed/completed"} {
		require.False(t, owner.IsCompleted(value), "%q", value)
	}
}

func TestAValueOfAnotherFormNamesNoOwner(t *testing.T) {
	for _, value := range []string{
		"", "/", "web-7", "web-7/", "/" + id, id, "web-7/" + id + "x", "web-7/" + id[1:], "web-7 " + id,
		"web-7/c9bf9e5716854c89bafbff5af830be8a", "web-7/{" + id + "}", "web-7/urn:uuid:" + id, id + "/web-7",
		`{"path":"a/b"}`, "web 7/" + id, "web\x1b[2J/" + id, "web\xff/" + id, strings.Repeat("w", 256) + "/" + id,
	} {
		require.Empty(t, owner.Name(value), "%q", value)
	}
}

func TestOnlyTheTokenOfAWaitIsWaiting(t *testing.T) {
	require.True(t, owner.IsWaiting(owner.Waiting(uuid.MustParse(id))))
	for _, token := range []string{"", id, owner.Shared(id), owner.Completed(id), "job/waiting"} {
		require.False(t, owner.IsWaiting(token), "%q", token)
	}
}
